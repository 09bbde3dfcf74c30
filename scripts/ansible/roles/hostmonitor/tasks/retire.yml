# Forgets removed hosts and the old names of renamed ones, before fencing.yaml loses their entries.

# A restart under the new name would leave the old one behind as a failed node. SIGINT makes an agent
# leave, and its unit then stays stopped until the installer starts it.
- name: Let the agents of a renamed host leave under its old name
  ansible.builtin.command:
    cmd: sh
    stdin: |
      agents=$(for network in {{ _hostmonitor_networks }}; do systemctl show -p MainPID --value "consul@$network"; done | grep -vx 0) || exit 0
      kill -INT $agents
      for agent in $agents; do timeout 60 tail --pid="$agent" -s 0.2 -f /dev/null || exit 1; done
  when: _hostmonitor_agent_name.stdout | default('') | lower not in ['', _hostmonitor_host | lower]
  changed_when: true

- name: Wait until the controllers have stored that
  ansible.builtin.command: hostmonitor status --json
  when: _hostmonitor_old_names | length > 0 and not ansible_check_mode
  delegate_to: "{{ _hostmonitor_first }}"
  run_once: true
  register: _hostmonitor_after_leave
  until: >-
    _hostmonitor_after_leave.rc != 0 or (_hostmonitor_after_leave.stdout | from_json).networks.values() | sum(attribute='up', start=[])
    | intersect(_hostmonitor_old_names.values() | map('lower') | list) | length == 0
  retries: 30
  delay: 2
  changed_when: false
  failed_when: false

# A host may also have failed while packages were installed.
- name: Check again that no recovery is due
  ansible.builtin.import_tasks: status.yml

- name: Forget hosts that have left and are no longer in the inventory
  ansible.builtin.command: hostmonitor forget {{ item | quote }} --reason 'no longer in the inventory'
  loop: "{{ _hostmonitor_retired }}"
  delegate_to: "{{ _hostmonitor_first }}"
  run_once: true
  changed_when: true
