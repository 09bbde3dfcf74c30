# Pauses recoveries on a cloud that is already protected. An interrupted first run is continued by
# the next one.
- name: Look for an earlier installation
  ansible.builtin.command: sh -c '[ -e /etc/hostmonitor/consul.token ] && [ ! -e /etc/hostmonitor/unfinished ]'
  delegate_to: "{{ hostmonitor_first }}"
  run_once: true
  register: hostmonitor_before
  changed_when: false
  failed_when: false
  check_mode: false

- name: Ask whether all is well
  ansible.builtin.command: runuser -u consul -- hostmonitor validate --online
  when: hostmonitor_before.rc == 0 and hostmonitor_look_first | bool
  delegate_to: "{{ hostmonitor_first }}"
  run_once: true
  register: hostmonitor_validation
  changed_when: false
  failed_when: false
  check_mode: false

- name: Leave a cloud alone that has a problem
  ansible.builtin.assert:
    that: hostmonitor_validation.rc == 0
    fail_msg: >-
      {{ hostmonitor_validation.stderr }} Nothing was changed. If this play shall repair it: -e hostmonitor_look_first=false
    quiet: true
  when: hostmonitor_validation is not skipped
  run_once: true

- name: Look for dead hosts
  ansible.builtin.command: hostmonitor status --json
  when: hostmonitor_before.rc == 0 and hostmonitor_look_first | bool
  delegate_to: "{{ hostmonitor_first }}"
  run_once: true
  register: hostmonitor_status
  changed_when: false
  check_mode: false

- name: Leave a cloud alone that is about to recover a host
  ansible.builtin.assert:
    that: hostmonitor_dead | length == 0
    fail_msg: >-
      Dead, and not recovered yet: {{ hostmonitor_dead | join(', ') }}. Begin again when that is over:
      `hostmonitor status` on {{ hostmonitor_first }} tells. Nothing was changed.
    quiet: true
  when: hostmonitor_status is not skipped
  run_once: true

# If the agents do not answer, no host can be recovered anyway.
- name: Pause recoveries
  ansible.builtin.command: >-
    hostmonitor pause --name ansible --for {{ hostmonitor_pause }} --reason 'Ansible installs hostmonitor'
  when: hostmonitor_before.rc == 0
  delegate_to: "{{ hostmonitor_first }}"
  run_once: true
  register: hostmonitor_paused
  changed_when: false
  failed_when: hostmonitor_paused.rc | default(0) != 0 and hostmonitor_look_first | bool
