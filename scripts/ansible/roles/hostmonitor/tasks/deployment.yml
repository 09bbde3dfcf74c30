# Reads the files that kolla-ansible and openstack-ansible pass to their own playbooks, in their order.
- name: Check that hostmonitor_deployment_dir has variable files
  ansible.builtin.assert:
    that: _hostmonitor_deployment_files | length > 0
    fail_msg: >-
      hostmonitor_deployment_dir: {{ hostmonitor_deployment_dir }} on the Ansible control node has no globals.yml of
      kolla-ansible, and no user_*.yml of openstack-ansible.
    quiet: true
  when: hostmonitor_deployment_dir | default('', true) not in ['', 'auto']
  run_once: true

- name: Find the deployment's variable files
  ansible.builtin.set_fact:
    _hostmonitor_read_paths: "{{ _hostmonitor_deployment_files }}"
    # Those files may replace it.
    _hostmonitor_inventory_config: "{{ ['hostmonitor_config'] | hostmonitor_own_values }}"
  run_once: true

# The files may have passwords, which Ansible would print with -v, or in a syntax error. The result is
# not registered: Ansible 2.15 would evaluate all variables in it, and some refer to undefined ones.
- name: Read the variable files, or say that one is unreadable
  run_once: true
  block:
    - name: Read the deployment's variable files
      ansible.builtin.include_vars:
        file: "{{ item }}"
      loop: "{{ _hostmonitor_read_paths }}"
      no_log: true
  rescue:
    - name: Report the unreadable file
      ansible.builtin.fail:
        msg: >-
          hostmonitor_deployment_dir: cannot read one of {{ _hostmonitor_read_paths | join(', ') }}.
          {{ _hostmonitor_read_paths | hostmonitor_file_faults | join(' ') }}
          To read no files, set hostmonitor_deployment_dir to "".

# Their BMCs and disks are part of the configuration, too.
- name: Read the variable files for the compute hosts that --limit leaves out
  ansible.builtin.include_vars:
    file: "{{ item.1 }}"
  loop: "{{ hostmonitor_computes | difference(ansible_play_hosts_all) | product(_hostmonitor_read_paths) }}"
  delegate_to: "{{ item.0 }}"
  delegate_facts: true
  run_once: true
  no_log: true

# kolla-ansible keeps it beside its own playbooks. Other variables may refer to it.
- name: Use kolla-ansible's default interface
  ansible.builtin.set_fact:
    network_interface: eth0 # noqa: var-naming[no-role-prefix]
  when: _hostmonitor_is_kolla | bool and q('ansible.builtin.varnames', '^network_interface$') | length == 0
