# Validates the variables before anything is changed. A message about a variable begins with its name.
- name: Check that --limit includes all controllers
  ansible.builtin.assert:
    that: _hostmonitor_excluded | length == 0
    fail_msg: >-
      --limit excludes {{ _hostmonitor_excluded | sort | join(', ') }}, but every run needs all controllers. Nothing was changed. Use:
      --limit {{ ansible_play_hosts_all | hostmonitor_limit_with_controllers(hostmonitor_controllers, groups, ansible_limit | default('')) | quote }}
    quiet: true
  vars:
    _hostmonitor_excluded: "{{ hostmonitor_controllers | difference(ansible_play_hosts_all) }}"
  run_once: true

- name: Check that every host is reachable
  ansible.builtin.assert:
    that: _hostmonitor_unreachable | length == 0
    fail_msg: >-
      Unreachable: {{ _hostmonitor_unreachable | join(', ') }}. Nothing was changed. Check the inventory and SSH access.
      {{ 'Every run needs all controllers.' if _hostmonitor_unreachable | intersect(hostmonitor_controllers)
      else 'To skip compute hosts that are powered off, use: --limit '
      ~ _hostmonitor_unreachable | hostmonitor_limit_without(ansible_limit | default('')) | quote }}
    quiet: true
  vars:
    _hostmonitor_unreachable: "{{ ansible_play_hosts_all | difference(ansible_play_hosts) | sort }}"
  run_once: true

# Only now, because a variable may use a host's facts. Ansible's own error would quote the variable's value, or
# its line and those above it, which may have a secret.
- name: Check that the variables can be evaluated
  ansible.builtin.assert:
    that: _hostmonitor_faults | length == 0
    fail_msg: "{{ _hostmonitor_faults | join(' ') }} Nothing was changed. If a variable is in a file of passwords, add: -e @FILE"
    quiet: true
  vars:
    _hostmonitor_faults: >-
      {{ (_hostmonitor_specs.main.options | list + _hostmonitor_specs['secret-files'].options | list) | hostmonitor_unevaluable
      + {'_hostmonitor_has_block': 'hostmonitor_block'} | hostmonitor_unevaluable
      + _hostmonitor_specs['secret-files'].options | hostmonitor_mistyped }}

- name: Check the types of the variables
  ansible.builtin.validate_argument_spec:
    argument_spec: "{{ _hostmonitor_specs.main.options }}"

# `hostvars` has neither the role's defaults nor a play's variables.
- name: Note each host's hostmonitor_state
  ansible.builtin.set_fact:
    _hostmonitor_own_state: "{{ hostmonitor_state }}"

- name: Check that all hosts have the same hostmonitor_state
  ansible.builtin.assert:
    that: _hostmonitor_absent | length in [0, ansible_play_hosts | length]
    fail_msg: >-
      hostmonitor_state: it is absent only for {{ _hostmonitor_absent | join(', ') }}, but must be the same for all hosts.
      Nothing was changed. To remove a single host, see docs/hosts.md#remove-a-host.
    quiet: true
  vars:
    _hostmonitor_absent: >-
      {{ ansible_play_hosts | hostmonitor_host_values(['_hostmonitor_own_state']) | selectattr('_hostmonitor_own_state', 'eq', 'absent')
      | map(attribute='inventory_hostname') | list }}
  run_once: true

# `hostmonitor rotate` would refuse only at the next step, and after recoveries have been paused.
- name: Check that a rotation reaches every host
  ansible.builtin.assert:
    that: _hostmonitor_left_out | length == 0 or hostmonitor_rotate_force | bool
    fail_msg: >-
      hostmonitor_rotate: --limit excludes {{ _hostmonitor_left_out | join(', ') }}, which the rotation would cut off from the
      Consul clusters. Nothing was changed. Start these hosts, and run the playbook without --limit. If one has to stay off,
      see docs/key-rotation.md#hosts-that-are-off
    quiet: true
  when: hostmonitor_state == 'present' and hostmonitor_rotate in ['keys', 'ca']
  run_once: true

- name: Check that the input files exist on the Ansible control node
  ansible.builtin.assert:
    that: _hostmonitor_path[item] is ansible.builtin.file
    fail_msg: "hostmonitor_{{ item }}: the file '{{ _hostmonitor_path[item] }}' does not exist on the Ansible control node."
    quiet: true
  loop: >-
    {{ (['consul'] if '/' in hostmonitor_consul else [])
    + (['matrix'] if hostmonitor_matrix else [])
    + (['clouds'] if hostmonitor_clouds or hostmonitor_admin else []) }}
  run_once: true

- name: Check that a vault password file is set if the keys file is encrypted
  ansible.builtin.assert:
    that: _hostmonitor_vault_file | length > 0 or not _hostmonitor_is_encrypted | bool
    fail_msg: >-
      hostmonitor_keys: {{ _hostmonitor_path.keys_file }} is encrypted, and the playbook may have to update it. Set
      ANSIBLE_VAULT_PASSWORD_FILE, or vault_password_file in ansible.cfg, to the file that holds the vault password.
    quiet: true
  run_once: true

# Only tasks with `no_log` use them, and would fail without a cause.
- name: Check that the inputs with secrets can be read
  ansible.builtin.assert:
    that: _hostmonitor_faults | length == 0
    fail_msg: "{{ _hostmonitor_faults | join(' ') }} Nothing was changed."
    quiet: true
  vars:
    _hostmonitor_faults: >-
      {{ {'_hostmonitor_keys_text': 'hostmonitor_keys: ' ~ _hostmonitor_path.keys_file,
      '_hostmonitor_clouds_text': _hostmonitor_clouds_label,
      '_hostmonitor_matrix_base64': 'hostmonitor_matrix: ' ~ _hostmonitor_path.matrix} | hostmonitor_unevaluable }}
  run_once: true

- name: Find the deployment's variables that cannot be evaluated without its tool
  ansible.builtin.set_fact:
    _hostmonitor_ignored_variables: >-
      {{ _hostmonitor_scheduler_variables | hostmonitor_unevaluable + _hostmonitor_disk_variables | hostmonitor_unevaluable(hostmonitor_computes)
      + _hostmonitor_interface_variables | hostmonitor_unevaluable(ansible_play_hosts) }}
  run_once: true

# `off` is refused even as text, which it is in an INI inventory and after -e.
- name: Check the fencing mode
  ansible.builtin.assert:
    that: item.value in ['none', 'verify', 'power-off']
    fail_msg: >-
      {{ item.key }}: {{ item.value | to_json }} is not a fencing mode.
      {{ 'Ansible turns an unquoted off into false.' if item.value is false else '' }}
      Write power-off to have failed hosts powered off, verify to only read their BMCs, or none to disable fencing.
    quiet: true
  loop:
    - key: hostmonitor_fencing
      value: "{{ 'verify' if hostmonitor_fencing == '' else hostmonitor_fencing }}"
    - key: fencing.mode in hostmonitor_config
      value: "{{ hostmonitor_config.fencing.mode | default('verify') }}"
  when: hostmonitor_state == 'present' and _hostmonitor_role == 'controller'

# Anything else would replace the playbook's section, and with it the fencing mode.
- name: Check that the section fencing is a mapping
  ansible.builtin.assert:
    that: hostmonitor_config.fencing | default({}) is mapping
    fail_msg: >-
      hostmonitor_config: fencing must be a mapping. Remove it, and set hostmonitor_fencing: power-off to have failed hosts
      powered off, verify to only read their BMCs, or none to disable fencing.
    quiet: true
  when: hostmonitor_state == 'present' and _hostmonitor_role == 'controller'

# The message does not quote the variable, because a URL may have a password by mistake.
- name: Check the form of hostmonitor_rabbitmq
  ansible.builtin.assert:
    that: hostmonitor_rabbitmq | hostmonitor_is_rabbitmq_choice
    fail_msg: >-
      hostmonitor_rabbitmq: write none, or a mapping with any of url, ca_file and username. The url is an address such as
      http://10.0.0.10:15672, without a login, or a list of those. The ca_file is an absolute path. Nothing was changed.
    quiet: true
  run_once: true

- name: Note each host's networks
  ansible.builtin.set_fact:
    _hostmonitor_own_networks: "{{ _hostmonitor_interfaces | list | sort | join(', ') }}"

- name: Check that all hosts have the same storage networks
  ansible.builtin.assert:
    that: _hostmonitor_by_networks | length == 1
    fail_msg: >-
      hostmonitor_storage_interface and hostmonitor_storage2_interface: all hosts need the same networks, also the controllers.
      {% for networks in _hostmonitor_by_networks %}{{ _hostmonitor_by_networks[networks] }} has {{ networks }}. {% endfor %}Nothing was changed.
    quiet: true
  vars:
    _hostmonitor_by_networks: >-
      {{ ansible_play_hosts | hostmonitor_host_values(['_hostmonitor_own_networks'])
      | items2dict(key_name='_hostmonitor_own_networks', value_name='inventory_hostname') }}
  run_once: true

- name: Check that a second storage fabric has a first one
  ansible.builtin.assert:
    that: "'storage' in _hostmonitor_interfaces or 'storage2' not in _hostmonitor_interfaces"
    fail_msg: >-
      hostmonitor_storage2_interface: it is set, although hostmonitor_storage_interface is none. With Fibre Channel, remove it.
    quiet: true
  run_once: true

- name: Read the address that Consul takes on each interface
  ansible.builtin.command:
    argv: ["{{ _hostmonitor_python }}", -I, "-"]
    stdin: "{{ lookup('ansible.builtin.file', role_path ~ '/files/read_addresses.py') }}"
  register: _hostmonitor_bindable
  changed_when: false
  check_mode: false

- name: Check that each network's interface has an IPv4 address
  ansible.builtin.assert:
    that: item.value in _hostmonitor_bindable.stdout | from_json
    fail_msg: >-
      hostmonitor_{{ item.key }}_interface: {{ inventory_hostname }} has no interface '{{ item.value }}' with an IPv4
      address. Set the variable to one of its interfaces: {{ _hostmonitor_bindable.stdout | from_json | sort | join(', ') }}.
      {{ 'With Fibre Channel, set it to none.' if item.key == 'storage' else '' }}
    quiet: true
  loop: "{{ _hostmonitor_interfaces | dict2items }}"

- name: Check that no two hosts have the same name
  ansible.builtin.assert:
    that: _hostmonitor_names | unique | length == _hostmonitor_names | length
    fail_msg: >-
      Two hosts have the same host name, so Consul could not tell them apart. Give each host its own name, and list it
      only once in the inventory. The names are: {{ _hostmonitor_names | sort | join(', ') }}.
    quiet: true
  vars:
    _hostmonitor_names: "{{ ansible_play_hosts | map('extract', hostvars, ['ansible_facts', 'nodename']) }}"
  run_once: true

- name: Check that the keys file can be written
  ansible.builtin.import_tasks: save-keys.yml
  vars:
    _hostmonitor_to_keep: ""
