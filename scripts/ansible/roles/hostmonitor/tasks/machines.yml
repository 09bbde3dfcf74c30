# Reads each compute host's identity, and the address of its BMC unless the inventory has it. It sets
# `_hostmonitor_machines`, and `_hostmonitor_bmc_hosts`: the hosts that get an entry in fencing.yaml.

# The task that renders fencing.yaml has `no_log`, and would fail without a cause. With -vvv, ansible-core 2.15 would
# print a traceback with the login.
- name: Check that the variables for fencing can be evaluated
  ansible.builtin.assert:
    that: _hostmonitor_faults | length == 0
    fail_msg: "{{ _hostmonitor_faults | join(' ') }} Nothing was changed. If a variable is in a file of passwords, add: -e @FILE"
    quiet: true
  vars:
    _hostmonitor_faults: >-
      {{ ['hostmonitor_bmc_username', 'hostmonitor_bmc_password', 'hostmonitor_bmc_defaults', 'hostmonitor_block'] | hostmonitor_unevaluable
      + ['hostmonitor_bmc'] | hostmonitor_unevaluable(hostmonitor_computes, may_be_undefined=true)
      + _hostmonitor_specs['fencing-file'].options | hostmonitor_mistyped }}
  when: _hostmonitor_has_fencing | bool or _hostmonitor_has_block | bool
  run_once: true

- name: Find the compute hosts that have a BMC
  ansible.builtin.set_fact:
    _hostmonitor_bmc_candidates: >-
      {{ hostmonitor_computes | hostmonitor_host_values(['hostmonitor_bmc']) | hostmonitor_bmc_hosts(hostmonitor_bmc_username)
      if _hostmonitor_has_fencing | bool else [] }}
  run_once: true

- name: Find the BMCs whose address the inventory lacks
  ansible.builtin.set_fact:
    _hostmonitor_bmc_searches: >-
      {{ _hostmonitor_bmc_candidates | hostmonitor_host_values(['hostmonitor_bmc']) | hostmonitor_bmc_searches(hostmonitor_bmc_defaults) }}
  when: _hostmonitor_bmc_candidates | length > 0
  run_once: true

- name: Read each compute host's identity, and ask its BMC for its address
  ansible.builtin.command:
    argv: "{{ [_hostmonitor_python, '-I', '-'] + (['--bmc'] if inventory_hostname in _hostmonitor_bmc_searches else []) }}"
    stdin: "{{ lookup('ansible.builtin.file', role_path ~ '/files/read_machine.py') }}"
  when: inventory_hostname in _hostmonitor_bmc_candidates
  register: _hostmonitor_machine
  changed_when: false
  check_mode: false

- name: Combine what the hosts report with what an earlier run found
  ansible.builtin.set_fact:
    _hostmonitor_machines: >-
      {{ _hostmonitor_bmc_candidates | hostmonitor_host_values(['_hostmonitor_machine'])
      | hostmonitor_machines(_hostmonitor_bmc_searches | default([]), _hostmonitor_installed_bmcs.stdout_lines) }}
  run_once: true

- name: Show each compute host's BMC and identity
  ansible.builtin.debug:
    msg: "{{ lookup('ansible.builtin.template', 'machines.j2').splitlines() }}"
  when: _hostmonitor_bmc_candidates | length > 0
  run_once: true

- name: Choose the hosts that get an entry in fencing.yaml
  ansible.builtin.set_fact:
    _hostmonitor_bmc_hosts: "{{ _hostmonitor_bmc_candidates | difference(_hostmonitor_without_address | map(attribute='key') | list) }}"
  run_once: true
