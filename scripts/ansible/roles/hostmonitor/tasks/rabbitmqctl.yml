# Runs files/rabbitmq_user.py with `_hostmonitor_rabbitmq_request` on each of `_hostmonitor_rabbitmq_targets`.
# `_hostmonitor_rabbitmq_outcomes` then has the results. Nothing is installed on these hosts, and one may be down.
- name: Run rabbitmqctl for hostmonitor's user
  ansible.builtin.command:
    argv:
      - "{{ hostvars[item.host].ansible_facts.python.executable | default('python3') }}"
      - -I
      - -c
      - "{{ lookup('ansible.builtin.file', role_path ~ '/files/rabbitmq_user.py') }}"
    stdin: >-
      {{ _hostmonitor_rabbitmq_request | combine({'container': item.container, 'is_dry_run': ansible_check_mode,
      'username': _hostmonitor_rabbitmq_username, 'password': _hostmonitor_rabbitmq_password}) | to_json }}
  vars:
    # A host outside the play lacks the playbook's setting, and would get the password in a temporary file.
    ansible_pipelining: "{{ hostvars[_hostmonitor_first].ansible_pipelining | default(true) }}"
  loop: "{{ _hostmonitor_rabbitmq_targets }}"
  delegate_to: "{{ item.host }}"
  run_once: true
  no_log: true
  register: _hostmonitor_rabbitmq_results
  ignore_unreachable: true
  ignore_errors: true
  changed_when: _hostmonitor_rabbitmq_results.stdout | default('') is search('"changes":.."')
  check_mode: false
