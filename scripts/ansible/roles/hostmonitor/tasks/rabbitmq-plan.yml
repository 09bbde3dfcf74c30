# Finds out whether the controllers can get a login in RabbitMQ, and changes nothing. It sets `_hostmonitor_rabbitmq_plan`,
# which filter_plugins/rabbitmq.py describes.
- name: Read the cells that an earlier run has found, if --limit leaves out hosts
  ansible.builtin.command: # noqa: command-instead-of-module
    argv: [sed, -n, "s/^# found in transport_url: //p", "{{ _hostmonitor_installed_config }}"]
  when: _hostmonitor_left_out | length > 0
  delegate_to: "{{ _hostmonitor_first }}"
  run_once: true
  register: _hostmonitor_earlier_cells
  changed_when: false
  failed_when: false
  check_mode: false

- name: Find Nova's virtual hosts, and the address of RabbitMQ's management API
  ansible.builtin.set_fact:
    _hostmonitor_cells: "{{ _hostmonitor_openstack | hostmonitor_rabbitmq_cells(_hostmonitor_earlier_cells.stdout | default('[]', true) | from_json) }}"
    _hostmonitor_api_urls: "{{ _hostmonitor_rabbitmq_variables | hostmonitor_own_values | hostmonitor_rabbitmq_urls(_hostmonitor_rabbitmq_choice) }}"
    # The internal APIs of OpenStack are on the same address, so their CA usually fits.
    _hostmonitor_api_authorities: >-
      {{ [{'path': _hostmonitor_rabbitmq_choice.ca_file, 'text': ''}] if 'ca_file' in _hostmonitor_rabbitmq_choice
      else ([{'path': _hostmonitor_installed_ca, 'text': _hostmonitor_ca_text}] if _hostmonitor_ca_text is defined
      else [{'path': _hostmonitor_ca_path, 'text': ''}] if _hostmonitor_ca_path | default('') else []) + [{'path': '', 'text': ''}] }}
  run_once: true

- name: Check that rabbitmqctl can create the user
  ansible.builtin.import_tasks: rabbitmqctl.yml
  vars:
    _hostmonitor_rabbitmq_request: { action: check, cells: "{{ _hostmonitor_cells }}" }
    _hostmonitor_rabbitmq_targets: "{{ _hostmonitor_rabbitmq_nodes if _hostmonitor_cells else [] }}"

- name: Check that the controllers reach RabbitMQ's management API
  ansible.builtin.command:
    cmd: sh
    stdin: |
      exec {{ _hostmonitor_python | quote }} -I -c {{ lookup('ansible.builtin.file', role_path ~ '/files/probe_rabbitmq.py') | quote }} <<'END'
      {{ {'urls': _hostmonitor_api_urls, 'authorities': _hostmonitor_api_authorities} | to_json }}
      END
  when: inventory_hostname in hostmonitor_controllers and _hostmonitor_cells | length > 0
  register: _hostmonitor_own_probe
  changed_when: false
  check_mode: false

- name: Plan the login in RabbitMQ
  ansible.builtin.set_fact:
    _hostmonitor_rabbitmq_plan: "{{ _hostmonitor_facts | hostmonitor_plan_rabbitmq_login }}"
  vars:
    _hostmonitor_facts:
      choice: "{{ _hostmonitor_rabbitmq_choice }}"
      settings: "{{ _hostmonitor_openstack }}"
      computes: "{{ hostmonitor_computes | intersect(ansible_play_hosts) }}"
      cells: "{{ _hostmonitor_cells }}"
      outcomes: "{{ _hostmonitor_rabbitmq_outcomes }}"
      urls: "{{ _hostmonitor_api_urls }}"
      authorities: "{{ _hostmonitor_api_authorities }}"
      probes: >-
        {{ dict(hostmonitor_controllers | zip(hostmonitor_controllers | map('extract', hostvars, '_hostmonitor_own_probe')
        | map(attribute='stdout', default=''))) }}
  run_once: true
