# Reads each compute host's identity, and the address of its BMC unless the inventory has it. It sets
# `_hostmonitor_machines`, and `_hostmonitor_bmc_hosts`: the hosts that get an entry in fencing.yaml.
- name: Check that the BMCs' login uses no undefined variable
  ansible.builtin.assert:
    that: hostmonitor_bmc_username is defined and hostmonitor_bmc_password is defined
    fail_msg: >-
      hostmonitor_bmc_password or hostmonitor_bmc_username: it uses an undefined variable. If that is in a file of
      passwords, add: -e @FILE
    quiet: true
  when: _hostmonitor_has_fencing | bool
  run_once: true

- name: Find the compute hosts that have a BMC
  ansible.builtin.set_fact:
    _hostmonitor_bmc_candidates: >-
      {{ [] if not _hostmonitor_has_fencing | bool
      else hostmonitor_computes | difference(_hostmonitor_with_variable | selectattr('hostmonitor_bmc', 'false')
      | map(attribute='inventory_hostname') | list) | sort if hostmonitor_bmc_username
      else _hostmonitor_with_variable | selectattr('hostmonitor_bmc') | map(attribute='inventory_hostname') | sort }}
  vars:
    _hostmonitor_with_variable: "{{ hostmonitor_computes | map('extract', hostvars) | selectattr('hostmonitor_bmc', 'defined') | list }}"
  run_once: true
  no_log: true

# Only a BMC has an address that its host can tell. A PDU or a hypervisor has not.
- name: Find the BMCs whose address the inventory lacks
  ansible.builtin.set_fact:
    _hostmonitor_bmc_searches: >-
      {%- set hosts = [] -%}
      {%- for host in _hostmonitor_bmc_candidates -%}
      {%- set entry = hostmonitor_bmc_defaults | combine(hostvars[host].hostmonitor_bmc | default({}, true), recursive=True) -%}
      {%- if entry.agent | default('fence_ipmilan') | basename is match(_hostmonitor_bmc_agents) and 'outlets' not in entry
      and not entry.options | default({}, true) | select('match', _hostmonitor_address_options) | list -%}
      {%- set _ = hosts.append(host) -%}
      {%- endif -%}
      {%- endfor -%}
      {{ hosts }}
  vars:
    _hostmonitor_bmc_agents: fence_(ipmilan(plus)?|redfish|idrac|ilo[2-5]?(_ssh)?|imm|irmc)$
    _hostmonitor_address_options: (ip|ipaddr|plug|port|pcmk.host.map)$
  run_once: true
  no_log: true

- name: Read each compute host's identity, and ask its BMC for its address
  ansible.builtin.command:
    argv: "{{ [_hostmonitor_python, '-I', '-'] + (['--bmc'] if inventory_hostname in _hostmonitor_bmc_searches else []) }}"
    stdin: "{{ lookup('ansible.builtin.file', role_path ~ '/files/read_machine.py') }}"
  when: inventory_hostname in _hostmonitor_bmc_candidates
  register: _hostmonitor_machine
  changed_when: false
  check_mode: false

# A host keeps what an earlier run found if --limit leaves it out, and its address also if its BMC does not tell it.
- name: Combine what the hosts report with what an earlier run found
  ansible.builtin.set_fact:
    _hostmonitor_machines: >-
      {%- set earlier_runs = _hostmonitor_installed_bmcs.stdout_lines | select('match', '{') | map('from_json') | list | combine -%}
      {%- set machines = {} -%}
      {%- for host in _hostmonitor_bmc_candidates -%}
      {%- set earlier = earlier_runs.get(host, {}) -%}
      {%- set now = hostvars[host]._hostmonitor_machine.stdout | from_json if hostvars[host]._hostmonitor_machine.stdout is defined
      else {'identity': earlier.get('identity', {}), 'error': '--limit leaves it out'} -%}
      {%- set _ = machines.update({host: {'address': earlier.get('address', '')} | combine(now)
      if host in _hostmonitor_bmc_searches else {'identity': now.identity}}) -%}
      {%- endfor -%}
      {{ machines }}
  run_once: true

- name: Show each compute host's BMC and identity
  ansible.builtin.debug:
    msg: "{{ lookup('ansible.builtin.template', 'machines.j2').splitlines() }}"
  when: _hostmonitor_bmc_candidates | length > 0
  run_once: true

- name: Check that each BMC's address was found
  ansible.builtin.assert:
    that: _hostmonitor_without_address | length == 0 or _hostmonitor_chooses_hosts | bool or _hostmonitor_has_block | bool
    fail_msg: >-
      hostmonitor_bmc: no address of a BMC was found
      {% for error, hosts in _hostmonitor_without_address | groupby('value.error') -%}
      for {{ hosts | map(attribute='key') | join(', ') }}: {{ error }}{{ '.' if loop.last else '; and ' }}{% endfor %}
      Nothing was changed. Repair that, or set the variable for each of these hosts: { options: { ip: ADDRESS } }
    quiet: true
  run_once: true

- name: Choose the hosts that get an entry in fencing.yaml
  ansible.builtin.set_fact:
    _hostmonitor_bmc_hosts: "{{ _hostmonitor_bmc_candidates | difference(_hostmonitor_without_address | map(attribute='key') | list) }}"
  run_once: true
