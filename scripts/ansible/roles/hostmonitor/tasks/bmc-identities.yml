# Names swapped BMCs before anything is installed. The command needs no Consul and no fence agent.
- name: Compare each BMC with the identity of its host
  ansible.builtin.shell:
    cmd: |
      {{ _hostmonitor_preflight_script }}
      sed -i /token_file/d hostmonitor.yaml
      hostmonitor validate --bmcs --config hostmonitor.yaml
    stdin: "{{ _hostmonitor_input_files }}"
  delegate_to: "{{ _hostmonitor_first }}"
  run_once: true
  no_log: true
  register: _hostmonitor_comparison
  changed_when: false
  failed_when: false
  check_mode: false

- name: Check that no BMC belongs to another host
  ansible.builtin.assert:
    that: _hostmonitor_comparison.rc | default(1) == 0 or not hostmonitor_look_first | bool
    fail_msg: >-
      {{ 'hostmonitor_bmc:' if '[bmc-foreign]' in _hostmonitor_comparison.stderr | default('') else 'The BMCs could not be compared with their hosts.' }}
      {{ _hostmonitor_comparison | hostmonitor_failure }} Nothing was changed. See docs/fence-devices.md.
    success_msg: "{{ _hostmonitor_comparison.stdout_lines | default([]) + _hostmonitor_comparison.stderr_lines | default([]) }}"
  run_once: true
