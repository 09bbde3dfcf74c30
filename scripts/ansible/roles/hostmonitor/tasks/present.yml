# Installs hostmonitor, or applies a change to it.
- name: Check that the cloud can be changed
  tags: [preflight, install]
  any_errors_fatal: true
  block:
    - name: Check the version of the package
      ansible.builtin.import_tasks: package-version.yml
    - name: Show what was found
      ansible.builtin.import_tasks: summary.yml
    - name: Prepare fencing.yaml
      ansible.builtin.import_tasks: fencing-file.yml
    - name: Check that it is safe to act
      ansible.builtin.import_tasks: open-points.yml
    - name: Provide the library that the package's Node needs
      ansible.builtin.import_tasks: libatomic.yml
      when: _hostmonitor_role == 'controller'
    - name: Run the preflight checks
      ansible.builtin.import_tasks: preflight.yml
    - name: Check the running cloud
      ansible.builtin.import_tasks: running-cloud.yml
    - name: Check that no host is blocked in Ceph, if the block is being disabled
      ansible.builtin.import_tasks: blocks.yml
      when: not _hostmonitor_keeps_block | bool
    - name: End the play in check mode if hostmonitor is not installed yet
      ansible.builtin.meta: end_play
      when: ansible_check_mode and _hostmonitor_before.rc != 0

# A slow or broken mirror must not prolong the pause.
- name: Prepare the hosts while recoveries go on
  tags: install
  any_errors_fatal: true
  block:
    - name: Record what the hosts lack, for a later removal
      ansible.builtin.import_tasks: record.yml
    - name: Install the distribution's packages
      ansible.builtin.import_tasks: programs.yml
    - name: Try the fence agents
      ansible.builtin.import_tasks: fence-agents.yml
      when: _hostmonitor_has_fencing | bool
    - name: Install Consul on all hosts
      ansible.builtin.import_tasks: consul.yml
    - name: Find out whether the package or its files will change
      ansible.builtin.import_tasks: compare.yml
    - name: Retire removed hosts and old names
      ansible.builtin.import_tasks: retire.yml

# Otherwise agents.yml decides, because only the installers show whether the agents will change.
- name: Pause recoveries before the package, its files or the keys change
  ansible.builtin.import_tasks: pause.yml
  when: >-
    hostmonitor_rotate | default('', true) | length > 0
    or hostmonitor_controllers | map('extract', hostvars, '_hostmonitor_compared') | map(attribute='rc', default=1) | select | list | length > 0
  tags: install

- name: Change the hosts
  tags: install
  block:
    - name: Install hostmonitor and its files
      ansible.builtin.import_tasks: packages.yml
    - name: Set up or remove the sender for kdump
      ansible.builtin.import_tasks: kdump.yml
    # The preflight checks have validated what the operator has written, and name those variables.
    - name: Add the derived settings to the configuration
      ansible.builtin.set_fact:
        _hostmonitor_adds_derived: true
      run_once: true
    - name: Prepare the keys
      ansible.builtin.import_tasks: keys.yml
    - name: Set up the login in RabbitMQ
      ansible.builtin.include_tasks: rabbitmq-login.yml
      when: _hostmonitor_rabbitmq_plan.section is defined
    - name: Install the Consul agents
      ansible.builtin.import_tasks: agents.yml
    # Only now has every controller a configuration that does not need the file.
    - name: Delete the playbook's fencing.yaml if fencing is disabled
      ansible.builtin.file:
        path: /etc/hostmonitor/fencing.yaml
        state: absent
      when: _hostmonitor_role == 'controller' and not _hostmonitor_has_fencing | bool and _hostmonitor_own_bmc_notes.stdout | length > 0
    - name: Validate the installation, and resume recoveries
      ansible.builtin.import_tasks: resume.yml
  rescue:
    - name: Report the failure, and whether recoveries are still paused
      ansible.builtin.fail:
        msg: >-
          The installation is incomplete. Fix the error above, and run the playbook again.
          {{ _hostmonitor_paused.stdout | default('') }}
      run_once: true
  always:
    - name: Delete the temporary copy of the keys on the first controller
      ansible.builtin.file:
        path: "{{ _hostmonitor_work }}"
        state: absent
      when: inventory_hostname == _hostmonitor_first
      changed_when: false
      check_mode: false
