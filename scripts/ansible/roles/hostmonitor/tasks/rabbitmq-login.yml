# Creates or repairs the user in RabbitMQ, and gives its password to the controllers. The keys have been saved by now.
- name: Create the user in RabbitMQ
  ansible.builtin.import_tasks: rabbitmqctl.yml
  vars:
    _hostmonitor_rabbitmq_request:
      { action: create, cells: "{{ _hostmonitor_rabbitmq_plan.cells }}" }
    _hostmonitor_rabbitmq_targets: "{{ _hostmonitor_rabbitmq_plan.nodes | default([]) }}"

- name: Check that the user was created, and show the changes in RabbitMQ
  ansible.builtin.assert:
    that: _hostmonitor_rabbitmq_outcomes | hostmonitor_rabbitmq_errors | length == 0
    success_msg: "{{ _hostmonitor_changes }}"
    fail_msg: "hostmonitor_rabbitmq: the user was not created. {{ _hostmonitor_rabbitmq_outcomes | hostmonitor_rabbitmq_errors }}"
    quiet: "{{ not _hostmonitor_changes }}"
  vars:
    _hostmonitor_changes: "{{ _hostmonitor_rabbitmq_outcomes | sum(attribute='changes', start=[]) }}"
  run_once: true

- name: Install the password for RabbitMQ
  ansible.builtin.import_tasks: write-secret-file.yml
  vars:
    _hostmonitor_file:
      { path: "{{ _hostmonitor_installed_password }}", owner: "root:consul", mode: "0640" }
    _hostmonitor_file_text: "{{ _hostmonitor_rabbitmq_password }}\n"
  when: _hostmonitor_role == 'controller'
