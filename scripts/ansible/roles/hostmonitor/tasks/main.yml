# The steps of the role, in their order.
- name: Check the inventory groups
  ansible.builtin.assert:
    that: hostmonitor_controllers | length in [1, 3, 5] and hostmonitor_computes | length > 0
    fail_msg: >-
      The inventory needs a group `control` with 3 or 5 controllers, and a group `compute` with at least one host.
      Controllers found: {{ hostmonitor_controllers | length }}. Compute hosts found: {{ hostmonitor_computes | length }}.
      See docs/install-ansible.md.
    quiet: true
  run_once: true

- name: Gather host names and addresses
  ansible.builtin.setup:
    gather_subset: ["!all", "!min", network, platform, pkg_mgr]

- name: Check the variables
  ansible.builtin.import_tasks: check.yml
  any_errors_fatal: true

- name: Set each host's name, failover segment and addresses
  ansible.builtin.set_fact:
    hostmonitor_host: "{{ hostmonitor_name | default(ansible_facts.nodename) }}"
    hostmonitor_own_segment: "{{ hostmonitor_segment }}"
    hostmonitor_addresses: >-
      {{ dict(hostmonitor_interfaces.keys() | zip(hostmonitor_interfaces.values()
      | map('replace', '-', '_') | map('extract', ansible_facts, ['ipv4', 'address']))) }}

- name: Prepare fencing.yaml
  ansible.builtin.import_tasks: fencing-file.yml
  any_errors_fatal: true

- name: Run the preflight checks
  ansible.builtin.import_tasks: preflight.yml
  any_errors_fatal: true

- name: Check the running cloud
  ansible.builtin.import_tasks: running-cloud.yml

- name: End the play in check mode if hostmonitor is not installed yet
  ansible.builtin.meta: end_play
  when: ansible_check_mode and hostmonitor_before.rc != 0

- name: Install and try the fence agents
  ansible.builtin.import_tasks: fence-agents.yml
  when: hostmonitor_bmc_hosts | length > 0
  any_errors_fatal: true

- name: Pause recoveries
  ansible.builtin.import_tasks: pause.yml

- name: Install or update hostmonitor
  block:
    - name: Install the packages
      ansible.builtin.import_tasks: packages.yml
    - name: Detect where VM disks are stored
      ansible.builtin.import_tasks: disks.yml
    - name: Prepare the keys
      ansible.builtin.import_tasks: keys.yml
    - name: Install the Consul agents
      ansible.builtin.import_tasks: agents.yml
    # Only now has every controller a configuration that does not need the file.
    - name: Delete the playbook's fencing.yaml if fencing is disabled
      ansible.builtin.file:
        path: /etc/hostmonitor/fencing.yaml
        state: absent
      when: hostmonitor_role == 'controller' and not hostmonitor_has_fencing | bool and hostmonitor_installed_bmcs.stdout | length > 0
    - name: Verify the installation, and resume recoveries
      ansible.builtin.import_tasks: resume.yml
  rescue:
    - name: Report the failure, and whether recoveries are still paused
      ansible.builtin.fail:
        msg: >-
          The installation is incomplete. Fix the error above, and run the playbook again.
          {{ hostmonitor_paused.stdout | default('') }}
      run_once: true
  always:
    - name: Delete the temporary copy of the keys on the first controller
      ansible.builtin.file:
        path: "{{ hostmonitor_work }}"
        state: absent
      when: inventory_hostname == hostmonitor_first
      changed_when: false
      check_mode: false
