# Saves the cloud's keys on the Ansible control node.
# An inventory may list localhost, as kolla-ansible's does. It then inherits the variables of all
# hosts, which are wrong for it.
- name: Write the keys file on the control node, encrypted if a vault password file is set
  ansible.builtin.shell:
    cmd: |
      set -e
      umask 077
      keys={{ _hostmonitor_path.keys_file | quote }}
      trap 'cat >/dev/null; rm -f "$keys.new"' EXIT # with stdin unread, Ansible would lose the error message
      {{ ansible_playbook_python | quote ~ ' -m ansible vault encrypt' if _hostmonitor_vault_file else 'cat' }} >"$keys.new"
      {{ 'mv "$keys.new" "$keys"' if _hostmonitor_to_keep else '' }}
    stdin: "{{ _hostmonitor_to_keep or 'write test' }}"
    stdin_add_newline: false
  environment:
    ANSIBLE_VAULT_PASSWORD_FILE: "{{ _hostmonitor_vault_file }}"
  vars:
    ansible_connection: local
    ansible_become: false
    ansible_pipelining: true # or the keys would pass through a temporary file
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
  delegate_to: localhost
  become: false
  run_once: true
  no_log: true
  register: _hostmonitor_kept
  changed_when: _hostmonitor_to_keep | length > 0
  failed_when: false

- name: Check that the keys file was written
  ansible.builtin.assert:
    that: _hostmonitor_kept is skipped or _hostmonitor_kept.rc | default(1) == 0
    fail_msg: >-
      hostmonitor_keys: {{ _hostmonitor_path.keys_file }} cannot be written on the Ansible control node:
      {{ _hostmonitor_kept.stderr | default(_hostmonitor_kept.module_stderr) | default('') }}
      {{ _hostmonitor_kept.msg | default('') }}
    quiet: true
  run_once: true
