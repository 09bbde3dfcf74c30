# Checks that a cloud that is already protected may be changed now. An interrupted first run is
# continued by the next one.
- name: Check whether hostmonitor is already installed
  ansible.builtin.command: sh -c '[ -e /etc/hostmonitor/consul.token ] && [ ! -e /etc/hostmonitor/unfinished ]'
  delegate_to: "{{ _hostmonitor_first }}"
  run_once: true
  register: _hostmonitor_before
  changed_when: false
  failed_when: false
  check_mode: false

- name: Run hostmonitor validate --online before any change
  ansible.builtin.command: runuser -u consul -- hostmonitor validate --online
  when: _hostmonitor_before.rc == 0 and hostmonitor_look_first | bool
  delegate_to: "{{ _hostmonitor_first }}"
  run_once: true
  register: _hostmonitor_validation
  changed_when: false
  failed_when: false
  check_mode: false

- name: Check that the running cloud has no critical problem
  ansible.builtin.assert:
    that: _hostmonitor_validation.rc == 0
    fail_msg: >-
      {{ _hostmonitor_validation.stderr }} Nothing was changed. Fix this problem first. Only if this run is meant to fix it,
      skip the check with: -e hostmonitor_look_first=false
    quiet: true
  when: _hostmonitor_validation is not skipped
  run_once: true

- name: Read the status of the hosts
  ansible.builtin.command: hostmonitor status --json
  when: _hostmonitor_before.rc == 0 and hostmonitor_look_first | bool
  delegate_to: "{{ _hostmonitor_first }}"
  run_once: true
  register: _hostmonitor_status
  changed_when: false
  check_mode: false

- name: Check that no failed host is waiting for recovery
  ansible.builtin.assert:
    that: _hostmonitor_dead | length == 0
    fail_msg: >-
      Failed, and not yet reported to Masakari: {{ _hostmonitor_dead | join(', ') }}. Nothing was changed, because the
      playbook pauses recoveries and would delay the evacuation. Run it again after the recovery. To follow the
      recovery, run on {{ _hostmonitor_first }}: hostmonitor status
    quiet: true
  when: _hostmonitor_status is not skipped
  run_once: true
