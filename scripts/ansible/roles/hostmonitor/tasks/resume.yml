# Verifies the installed cloud, and ends the pause of recoveries.
- name: Run hostmonitor validate --online
  ansible.builtin.command: runuser -u consul -- hostmonitor validate --online
  delegate_to: "{{ hostmonitor_first }}"
  run_once: true
  register: hostmonitor_final_validation
  changed_when: false

- name: Find hosts that have left the Consul clusters
  ansible.builtin.command: hostmonitor status --json
  delegate_to: "{{ hostmonitor_first }}"
  run_once: true
  register: hostmonitor_status
  changed_when: false
  check_mode: false

# With --limit it is unknown which hosts are missing.
- name: Forget hosts that have left and are no longer in the inventory
  ansible.builtin.command: hostmonitor forget {{ item | quote }} --reason 'no longer in the inventory'
  loop: "{{ hostmonitor_gone }}"
  when: hostmonitor_controllers | union(hostmonitor_computes) | difference(ansible_play_hosts_all) | length == 0
  delegate_to: "{{ hostmonitor_first }}"
  run_once: true
  changed_when: true

- name: End the playbook's pause of recoveries
  ansible.builtin.command: hostmonitor resume ansible
  when: hostmonitor_paused.rc | default(1) == 0
  delegate_to: "{{ hostmonitor_first }}"
  run_once: true
  changed_when: false

- name: Mark the first installation as complete
  ansible.builtin.file:
    path: /etc/hostmonitor/unfinished
    state: absent
  delegate_to: "{{ hostmonitor_first }}"
  run_once: true
  changed_when: false

# Compat 0.2.0: that release has no `findings`. A host that --limit leaves out may be off.
- name: Wait until all hosts are protected
  ansible.builtin.command: hostmonitor status --json
  when: not ansible_check_mode
  delegate_to: "{{ hostmonitor_first }}"
  run_once: true
  register: hostmonitor_waited
  until:
    - hostmonitor_waited.rc == 0
    - (hostmonitor_waited.stdout | from_json).protection | length > 0
    - >-
      (hostmonitor_waited.stdout | from_json).protection | dict2items
      | selectattr('key', 'in', hostmonitor_in_play) | selectattr('value')
      | rejectattr('value.reason', 'in', hostmonitor_wanted_holds) | list | length == 0
    - >-
      (hostmonitor_waited.stdout | from_json).findings | default([]) | selectattr('host', 'in', hostmonitor_in_play + [none])
      | rejectattr('code', 'in', hostmonitor_leftover_codes + (['held-by-mode'] if hostmonitor_wanted_holds else []))
      | list | length == 0
  vars:
    hostmonitor_in_play: "{{ ansible_play_hosts_all | map('extract', hostvars, 'hostmonitor_host') | map('lower') | list }}"
  retries: 20
  delay: 3
  # If the wait fails, the last task prints the reason as text. The JSON would fill many screens.
  no_log: true
  ignore_errors: true
  changed_when: false

- name: Run hostmonitor status
  ansible.builtin.command: hostmonitor status
  when: not ansible_check_mode
  delegate_to: "{{ hostmonitor_first }}"
  run_once: true
  register: hostmonitor_status
  failed_when: false
  changed_when: false

- name: Show the status, and fail if the wait for protection timed out
  ansible.builtin.debug:
    msg: >-
      {{ hostmonitor_status.stdout_lines + hostmonitor_status.stderr_lines
      + hostmonitor_final_validation.stdout_lines | select('search', '^ *BMCs: | .bmc-[a-z-]+.$') | map('trim') | list
      + (hostmonitor_all_keys.stderr_lines if hostmonitor_rotate else []) }}
  failed_when: hostmonitor_waited is failed
  when: not ansible_check_mode
  run_once: true
