# Reads the status of an installed cloud into `_hostmonitor_status`, and stops the run if a failed host awaits its recovery.
- name: Read the status of the hosts
  ansible.builtin.command: hostmonitor status --json
  when: _hostmonitor_before.rc == 0
  delegate_to: "{{ _hostmonitor_first }}"
  run_once: true
  register: _hostmonitor_status
  changed_when: false
  failed_when: _hostmonitor_status.rc | default(1) != 0 and hostmonitor_look_first | bool
  check_mode: false

- name: Check that no failed host is waiting for recovery
  ansible.builtin.assert:
    that: _hostmonitor_dead | length == 0
    fail_msg: >-
      Failed, and not yet reported to Masakari: {{ _hostmonitor_dead | join(', ') }}. The configuration was not changed, because
      a change pauses recoveries and would delay the evacuation. Run it again after the recovery. To follow the
      recovery, run on {{ _hostmonitor_first }}: hostmonitor status
    quiet: true
  vars:
    _hostmonitor_dead: "{{ _hostmonitor_status.stdout | hostmonitor_unreported_hosts }}"
  # In the mode observe that host is not recovered anyway, and the run may be meant to prevent just that.
  when: _hostmonitor_before.rc == 0 and hostmonitor_look_first | bool and _hostmonitor_acts | bool
  run_once: true
