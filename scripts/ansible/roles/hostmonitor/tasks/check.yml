# Validates the variables before anything is changed. Each message begins with the variable's name.
- name: Check that every host answers
  ansible.builtin.assert:
    that: hostmonitor_unreachable | length == 0
    fail_msg: >-
      Not reached: {{ hostmonitor_unreachable | join(', ') }}. Is the name right in the inventory? A compute host that is off can
      be left out: --limit 'all:!NAME'. Every run needs all controllers.
    quiet: true
  vars:
    hostmonitor_unreachable: "{{ ansible_play_hosts_all | union(hostmonitor_controllers) | difference(ansible_play_hosts) }}"
  run_once: true

- name: Check the files on this machine
  ansible.builtin.assert:
    that: lookup('ansible.builtin.vars', item) is ansible.builtin.file
    fail_msg: "{{ item }}: there is no file '{{ lookup('ansible.builtin.vars', item) }}' on this machine."
    quiet: true
  loop: "{{ ['hostmonitor_package'] + hostmonitor_more_files }}"
  vars:
    hostmonitor_more_files: >-
      {{ (['hostmonitor_consul'] if '/' in hostmonitor_consul else [])
      + (['hostmonitor_clouds'] if hostmonitor_clouds or hostmonitor_admin else []) }}
  run_once: true

- name: Check that encrypted keys can be encrypted again
  ansible.builtin.assert:
    that: hostmonitor_vault_file | length > 0 or not hostmonitor_is_encrypted | bool
    fail_msg: >-
      hostmonitor_keys: {{ hostmonitor_keys }} is encrypted, and may have to change. Name the file with its password in
      ANSIBLE_VAULT_PASSWORD_FILE, or as vault_password_file in ansible.cfg.
    quiet: true
  vars:
    hostmonitor_is_encrypted: >-
      {{ hostmonitor_keys is ansible.builtin.exists
      and lookup('ansible.builtin.pipe', 'head -c 14 ' ~ hostmonitor_keys | quote) == '$ANSIBLE_VAULT' }}
  run_once: true

- name: Check what shall be replaced
  ansible.builtin.assert:
    that: hostmonitor_rotate in ['', 'keys', 'certificates', 'ca']
    fail_msg: "hostmonitor_rotate: expected keys, certificates or ca."
    quiet: true
  run_once: true

- name: Check the interfaces
  ansible.builtin.assert:
    that: ansible_facts[item.value | replace('-', '_')].ipv4.address is defined
    fail_msg: >-
      hostmonitor_{{ item.key }}_interface: {{ inventory_hostname }} has no interface '{{ item.value }}' with an IPv4
      address. It has {{ ansible_facts.interfaces | difference(['lo']) | sort | join(', ') }}.
    quiet: true
  loop: "{{ hostmonitor_interfaces | dict2items }}"

- name: Check that no two hosts have the same name
  ansible.builtin.assert:
    that: hostmonitor_names | unique | length == hostmonitor_names | length
    fail_msg: "Two hosts have the same name: {{ hostmonitor_names | sort | join(', ') }}."
    quiet: true
  vars:
    hostmonitor_names: "{{ ansible_play_hosts | map('extract', hostvars, ['ansible_facts', 'nodename']) }}"
  run_once: true

- name: Check that keys can be kept
  ansible.builtin.import_tasks: save-keys.yml
  vars:
    hostmonitor_to_keep: ""
