# The steps of the role, in their order.
- name: Check the groups
  ansible.builtin.assert:
    that: hostmonitor_controllers | length in [1, 3, 5] and hostmonitor_computes | length > 0
    fail_msg: >-
      The inventory needs a group `control` with 3 or 5 controllers, and a group `compute`: there are
      {{ hostmonitor_controllers | length }} and {{ hostmonitor_computes | length }} hosts in them.
    quiet: true
  run_once: true

- name: Learn names and addresses
  ansible.builtin.setup:
    gather_subset: ["!all", "!min", network, platform, pkg_mgr]

- name: Check the variables
  ansible.builtin.import_tasks: check.yml
  any_errors_fatal: true

- name: Know the address of each network
  ansible.builtin.set_fact:
    hostmonitor_host: "{{ hostmonitor_name | default(ansible_facts.nodename) }}"
    hostmonitor_own_segment: "{{ hostmonitor_segment }}"
    hostmonitor_addresses: >-
      {{ dict(hostmonitor_interfaces.keys() | zip(hostmonitor_interfaces.values()
      | map('replace', '-', '_') | map('extract', ansible_facts, ['ipv4', 'address']))) }}

- name: Try the configuration
  ansible.builtin.import_tasks: preflight.yml
  any_errors_fatal: true

- name: Look first, and pause recoveries
  ansible.builtin.import_tasks: pause.yml

- name: End here if nothing is installed yet, and nothing may be
  ansible.builtin.meta: end_play
  when: ansible_check_mode and hostmonitor_before.rc != 0

- name: Install everything
  block:
    - name: Install the packages
      ansible.builtin.import_tasks: packages.yml
    - name: Learn where VM disks lie
      ansible.builtin.import_tasks: disks.yml
    - name: Have the keys at hand
      ansible.builtin.import_tasks: keys.yml
    - name: Install the agents
      ansible.builtin.import_tasks: agents.yml
    - name: Look at the result, and go on
      ansible.builtin.import_tasks: resume.yml
  rescue:
    - name: Say what that means
      ansible.builtin.fail:
        msg: "Not done, for the reason above. {{ hostmonitor_paused.stdout | default('') }}"
      run_once: true
  always:
    - name: Leave no keys behind
      ansible.builtin.file:
        path: "{{ hostmonitor_work }}"
        state: absent
      when: inventory_hostname == hostmonitor_first
      changed_when: false
      check_mode: false
