# Installs the fence agents, and tries a changed fencing.yaml before it takes effect.
- name: Check whether the fence agents are installed
  ansible.builtin.command:
    argv: "{{ (['dpkg', '-s'] if ansible_facts.pkg_mgr == 'apt' else ['rpm', '-q']) + _hostmonitor_fence_packages }}"
  when: _hostmonitor_role == 'controller' and _hostmonitor_fence_packages | length > 0
  register: _hostmonitor_fence_query
  changed_when: false
  failed_when: false
  check_mode: false

# dpkg also knows a package that was removed without its configuration.
- name: Install the fence agents
  ansible.builtin.package:
    name: "{{ _hostmonitor_fence_packages }}"
    update_cache: true
  when:
    - _hostmonitor_fence_query is not skipped
    - "_hostmonitor_fence_query.rc != 0 or 'Status: deinstall' in _hostmonitor_fence_query.stdout"

# `validate` reads the BMCs of the hosts that Consul has, so there are none before the first installation.
- name: Read the BMCs with the new fencing.yaml
  ansible.builtin.shell:
    cmd: |
      {{ _hostmonitor_preflight_script }}
      ! cmp -s fencing.yaml /etc/hostmonitor/fencing.yaml || exit 0
      hostmonitor validate --online --config hostmonitor.yaml >findings 2>&1 || true
      grep -e ' .bmc-unreadable.$' -e ' .bmc-foreign.$' -e ' .ceph-unreadable.$' findings || true
    stdin: "{{ _hostmonitor_input_files }}"
  when: _hostmonitor_before.rc == 0 and hostmonitor_look_first | bool and not ansible_check_mode
  delegate_to: "{{ _hostmonitor_first }}"
  run_once: true
  no_log: true
  register: _hostmonitor_bmc_faults
  changed_when: false
  failed_when: false

- name: Check that every BMC can be read
  ansible.builtin.assert:
    that: _hostmonitor_bmc_faults.rc == 0 and not _hostmonitor_bmc_faults.stdout
    fail_msg: >-
      hostmonitor_bmc or hostmonitor_bmc_defaults: {{ _hostmonitor_bmc_faults.stdout }} {{ _hostmonitor_bmc_faults.stderr }}
      The configuration was not changed. To apply it although these hosts could not be fenced, add:
      -e hostmonitor_look_first=false
    quiet: true
  when: _hostmonitor_bmc_faults is not skipped
  run_once: true
