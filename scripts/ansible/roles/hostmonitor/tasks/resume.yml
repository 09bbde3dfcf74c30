# Validates the installed cloud, and ends the pause of recoveries.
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
      or _hostmonitor_final_validation.stderr_lines | reject('search', 'ceph-caps-missing') | list | length > 0
  changed_when: false

- name: Find hosts that have left the Consul clusters
  ansible.builtin.command: hostmonitor status --json
  delegate_to: "{{ _hostmonitor_first }}"
  run_once: true
  register: _hostmonitor_status
  changed_when: false
  check_mode: false

# With --limit it is unknown which hosts are missing.
- name: Forget hosts that have left and are no longer in the inventory
  ansible.builtin.command: hostmonitor forget {{ item | quote }} --reason 'no longer in the inventory'
  loop: "{{ _hostmonitor_gone }}"
  when: hostmonitor_controllers | union(hostmonitor_computes) | difference(ansible_play_hosts_all) | length == 0
  delegate_to: "{{ _hostmonitor_first }}"
  run_once: true
  changed_when: true

- name: End the playbook's pause of recoveries
  ansible.builtin.command: hostmonitor resume ansible
  when: _hostmonitor_paused.rc | default(1) == 0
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
