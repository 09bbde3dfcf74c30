# Pauses recoveries on a cloud that is already protected.
# If the agents do not answer, no host can be recovered anyway.
- name: Pause recoveries
  ansible.builtin.command: >-
    hostmonitor pause --name ansible --for {{ hostmonitor_pause }} --reason 'Ansible installs hostmonitor'
  when: _hostmonitor_before.rc == 0
  delegate_to: "{{ _hostmonitor_first }}"
  run_once: true
  register: _hostmonitor_pausing
  changed_when: false
  failed_when: _hostmonitor_pausing.rc | default(0) != 0 and hostmonitor_look_first | bool

# This file is imported twice, and a skipped task overwrites what it has registered.
- name: Note the pause
  ansible.builtin.set_fact:
    _hostmonitor_paused: "{{ _hostmonitor_pausing }}"
  when: _hostmonitor_pausing is not skipped
  run_once: true
