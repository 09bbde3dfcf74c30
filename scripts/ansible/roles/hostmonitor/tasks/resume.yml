# Validates the installed cloud, and ends the pause of recoveries.

# Otherwise a host would stay unprotected for up to five minutes, by what the check found before this run.
- name: Run the check of the BMCs on each controller
  ansible.builtin.command:
    cmd: timeout 120 runuser -u consul -- bin/node checks/fencing.js
    chdir: /usr/lib/hostmonitor
  when: _hostmonitor_role == 'controller' and _hostmonitor_before.rc == 0 and _hostmonitor_has_fencing | bool
  changed_when: false
  failed_when: false

- name: Run hostmonitor validate --online
  ansible.builtin.command: runuser -u consul -- hostmonitor validate --online
  delegate_to: "{{ _hostmonitor_first }}"
  run_once: true
  register: _hostmonitor_final_validation
  # A VM's Ceph key must not keep recoveries paused. The last task fails for it.
  failed_when:
    - _hostmonitor_final_validation.rc != 0
    - >-
      _hostmonitor_final_validation.rc != 69
      or _hostmonitor_final_validation.stderr_lines | reject('search', 'ceph-caps-missing')
      | hostmonitor_without_missing_bmcs(_hostmonitor_expects_missing_bmcs | bool) | length > 0
  changed_when: false

# The pause may also be that of an aborted run. It is no error if there is none.
- name: End the playbook's pause of recoveries
  ansible.builtin.command: hostmonitor resume ansible
  when: _hostmonitor_before.rc == 0
  delegate_to: "{{ _hostmonitor_first }}"
  run_once: true
  changed_when: false

- name: Mark the first installation as complete
  ansible.builtin.file:
    path: /etc/hostmonitor/unfinished
    state: absent
  delegate_to: "{{ _hostmonitor_first }}"
  run_once: true
  changed_when: false
