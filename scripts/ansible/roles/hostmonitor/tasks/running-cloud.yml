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

# This run may be the repair of a BMC's entry, so fence-agents.yml judges those findings with the new configuration.
- name: Check that the running cloud has no critical problem
  ansible.builtin.assert:
    that: >-
      _hostmonitor_validation.rc == 0
      or (_hostmonitor_validation.rc == 69 and _hostmonitor_validation.stderr_lines | hostmonitor_without_fencing_findings | length == 0)
    fail_msg: >-
      {{ _hostmonitor_validation.stderr }} Nothing was changed. Fix this problem first. If only the playbook can fix it, see
      docs/install-ansible.md#repair-an-installation.
    quiet: true
  when: _hostmonitor_validation is not skipped
  run_once: true

- name: Read the name that each compute host has in Consul
  ansible.builtin.command:
    cmd: sh
    stdin: |
      sed -n 's/.*"node_name": *"\([^"]*\)".*/\1/p' /etc/consul.d/management/local.json 2>/dev/null || true
  when: _hostmonitor_before.rc == 0 and _hostmonitor_role == 'compute'
  register: _hostmonitor_agent_name
  changed_when: false
  check_mode: false

- name: Check that no recovery is due
  ansible.builtin.import_tasks: status.yml
