# 0.10.0 refuses a hostmonitor.yaml with the section `rabbitmq`, so that section must go before the package is replaced.
- name: Remove the section rabbitmq before a rollback
  ansible.builtin.replace:
    path: "{{ _hostmonitor_installed_config }}"
    regexp: '^rabbitmq:.*\n(?:(?:#.*\n|\n)* .*\n)*'
  register: _hostmonitor_stripped
  # 257 says that the file does not exist, as on a new controller.
  failed_when: _hostmonitor_stripped is failed and _hostmonitor_stripped.rc | default(0) != 257
