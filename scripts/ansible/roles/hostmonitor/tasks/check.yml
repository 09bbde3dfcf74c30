# Validates the variables before anything is changed. A message about a variable begins with its name.
- name: Check that every host is reachable
  ansible.builtin.assert:
    that: hostmonitor_unreachable | length == 0
    fail_msg: >-
      Unreachable, or excluded by --limit: {{ hostmonitor_unreachable | join(', ') }}. Nothing was changed. Check the
      inventory and SSH access. Every run needs all controllers. To skip a compute host that is powered off, add:
      --limit 'all:!NAME'
    quiet: true
  vars:
    hostmonitor_unreachable: "{{ ansible_play_hosts_all | union(hostmonitor_controllers) | difference(ansible_play_hosts) }}"
  run_once: true

- name: Check that the input files exist on the Ansible control node
  ansible.builtin.assert:
    that: lookup('ansible.builtin.vars', item) is ansible.builtin.file
    fail_msg: "{{ item }}: the file '{{ lookup('ansible.builtin.vars', item) }}' does not exist on the Ansible control node."
    quiet: true
  loop: "{{ ['hostmonitor_package'] + hostmonitor_more_files }}"
  vars:
    hostmonitor_more_files: >-
      {{ (['hostmonitor_consul'] if '/' in hostmonitor_consul else [])
      + (['hostmonitor_matrix'] if hostmonitor_matrix else [])
      + (['hostmonitor_clouds'] if hostmonitor_clouds or hostmonitor_admin else []) }}
  run_once: true

- name: Check that a vault password file is set if the keys file is encrypted
  ansible.builtin.assert:
    that: hostmonitor_vault_file | length > 0 or not hostmonitor_is_encrypted | bool
    fail_msg: >-
      hostmonitor_keys: {{ hostmonitor_keys }} is encrypted, and the playbook may have to update it. Set
      ANSIBLE_VAULT_PASSWORD_FILE, or vault_password_file in ansible.cfg, to the file that holds the vault password.
    quiet: true
  vars:
    hostmonitor_is_encrypted: >-
      {{ hostmonitor_keys is ansible.builtin.exists
      and lookup('ansible.builtin.pipe', 'head -c 14 ' ~ hostmonitor_keys | quote) == '$ANSIBLE_VAULT' }}
  run_once: true

- name: Check the value of hostmonitor_rotate
  ansible.builtin.assert:
    that: hostmonitor_rotate in ['', 'keys', 'certificates', 'ca']
    fail_msg: "hostmonitor_rotate: expected keys, certificates or ca."
    quiet: true
  run_once: true

# `off` is refused even as text, which it is in an INI inventory and after -e.
- name: Check the value of hostmonitor_fencing
  ansible.builtin.assert:
    that: hostmonitor_fencing in ['none', 'verify', 'power-off']
    fail_msg: >-
      hostmonitor_fencing: {{ hostmonitor_fencing | to_json }} is not a fencing mode.
      {{ 'Ansible turns an unquoted off into false.' if hostmonitor_fencing is false else '' }}
      Write power-off to have failed hosts powered off, verify to only read their BMCs, or none to disable fencing.
    quiet: true
  run_once: true

- name: Check that each network's interface has an IPv4 address
  ansible.builtin.assert:
    that: ansible_facts[item.value | replace('-', '_')].ipv4.address is defined
    fail_msg: >-
      hostmonitor_{{ item.key }}_interface: {{ inventory_hostname }} has no interface '{{ item.value }}' with an IPv4
      address. Set the variable to one of its interfaces: {{ ansible_facts.interfaces | difference(['lo']) | sort | join(', ') }}.
    quiet: true
  loop: "{{ hostmonitor_interfaces | dict2items }}"

- name: Check that no two hosts have the same name
  ansible.builtin.assert:
    that: hostmonitor_names | unique | length == hostmonitor_names | length
    fail_msg: >-
      Two hosts have the same host name, so Consul could not tell them apart. Give each host its own name, and list it
      only once in the inventory. The names are: {{ hostmonitor_names | sort | join(', ') }}.
    quiet: true
  vars:
    hostmonitor_names: "{{ ansible_play_hosts | map('extract', hostvars, ['ansible_facts', 'nodename']) }}"
  run_once: true

- name: Check that the keys file can be written
  ansible.builtin.import_tasks: save-keys.yml
  vars:
    hostmonitor_to_keep: ""
