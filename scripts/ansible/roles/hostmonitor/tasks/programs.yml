# Installs the distribution's packages that the controllers lack: fence agents, ceph-common, curl, Apprise and fping.
- name: Install the programs that the controllers run
  vars:
    _hostmonitor_is_apt: "{{ ansible_facts.pkg_mgr == 'apt' }}"
    # ipmitool, for example, recommends a service that loads kernel modules. An operator's own list may rely on that.
    _hostmonitor_recommends: "{{ hostmonitor_fence_packages != _hostmonitor_agent_packages | list }}"
    _hostmonitor_required: "{{ _hostmonitor_missing.stdout_lines | select | difference([hostmonitor_consul, 'fping']) | sort }}"
  block:
    - name: Install the fence agents and the programs for events
      ansible.builtin.package:
        name: "{{ _hostmonitor_required }}"
        update_cache: true
        install_recommends: "{{ omit if _hostmonitor_recommends | bool or not _hostmonitor_is_apt | bool else false }}"
        install_weak_deps: "{{ omit if _hostmonitor_recommends | bool or _hostmonitor_is_apt | bool else false }}"
      when: _hostmonitor_required | length > 0
      register: _hostmonitor_programs_result
      ignore_errors: true

    - name: Say which repositories have those packages
      ansible.builtin.fail:
        msg: >-
          Cannot install {{ _hostmonitor_required | join(', ') }}: see the error above.
          {{ '' if _hostmonitor_is_apt | bool else 'On Rocky Linux and RHEL, the fence agents are in the repository highavailability, '
          ~ 'ceph-common is in a repository of Ceph, and Apprise is in EPEL. See docs/requirements.md#package-repositories.' }}
      when: _hostmonitor_programs_result is failed

    # RHEL has it only in EPEL. Evacuations work without it, and `validate --online` has a note.
    - name: Install fping, if the distribution has it
      ansible.builtin.package:
        name: fping
        update_cache: true
      when: "'fping' in _hostmonitor_missing.stdout_lines"
      failed_when: false
