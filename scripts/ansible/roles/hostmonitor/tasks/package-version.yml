# An older release would refuse the files that the role writes, and then protect no host.
# The preflight checks report a package that cannot be read.
- name: Read the version of the package # noqa: command-instead-of-module
  ansible.builtin.shell: dpkg-deb --field {{ _hostmonitor_copy }} Version || rpm -qp --queryformat '%{VERSION}' {{ _hostmonitor_copy }}
  delegate_to: "{{ _hostmonitor_first }}"
  run_once: true
  register: _hostmonitor_package_version
  changed_when: false
  failed_when: false
  check_mode: false

- name: Check that the package is not older than the previous release
  ansible.builtin.assert:
    that: _hostmonitor_release is version(_hostmonitor_previous_release, '>=')
    fail_msg: >-
      hostmonitor_package: this is release {{ _hostmonitor_release }}, and the playbook rolls back only to
      {{ _hostmonitor_previous_release }}. Nothing was changed. See docs/upgrade.md#roll-back.
    quiet: true
  vars:
    _hostmonitor_previous_release: 0.12.0
  when: _hostmonitor_release | length > 0
  run_once: true
