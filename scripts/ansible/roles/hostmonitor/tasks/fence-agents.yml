# Installs the fence agents, and tries a changed fencing configuration before it takes effect.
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
- name: Read the BMCs with the new fencing configuration
  ansible.builtin.shell:
    cmd: |
      {{ _hostmonitor_preflight_script }}
      fencing_section() { awk '/^[^ ]/ { inside = /^fencing:/ } inside && NF' "$1"; }
      if [ "$(fencing_section hostmonitor.yaml)" = "$(fencing_section {{ _hostmonitor_installed_config }})" ]; then
        [ -e fencing.yaml ] && ! cmp -s fencing.yaml /etc/hostmonitor/fencing.yaml || exit 0
      fi
      code=0
      hostmonitor validate --online --config hostmonitor.yaml >report 2>errors || code=$?
      ! grep -h -e ' .bmc-unreadable.$' -e ' .bmc-foreign.$' -e ' .ceph-unreadable.$' report errors >&2 || exit 1
      # If it failed without this line, validate ended before it had read the BMCs.
      grep -o 'BMCs: [0-9].*' report || [ $code = 0 ] || { echo 'The BMCs were not read.' >&2; cat errors >&2; exit 1; }
    stdin: "{{ _hostmonitor_input_files }}"
  when: _hostmonitor_before.rc == 0 and hostmonitor_look_first | bool and not ansible_check_mode
  delegate_to: "{{ _hostmonitor_first }}"
  run_once: true
  no_log: true
  register: _hostmonitor_bmc_reading
  changed_when: false
  failed_when: false

# BMCs for which there was no time are a warning, or a large cloud with slow BMCs could never be changed.
- name: Check that no BMC has failed
  ansible.builtin.assert:
    that: _hostmonitor_bmc_reading.rc == 0
    fail_msg: >-
      hostmonitor_bmc or hostmonitor_bmc_defaults: {{ _hostmonitor_bmc_reading.stderr }}
      The configuration was not changed. To apply it although hosts may then not be fenced, add:
      -e hostmonitor_look_first=false
    success_msg: "{{ _hostmonitor_bmc_reading.stdout }}"
    quiet: "{{ not _hostmonitor_bmc_reading.stdout }}"
  when: _hostmonitor_bmc_reading is not skipped
  run_once: true
