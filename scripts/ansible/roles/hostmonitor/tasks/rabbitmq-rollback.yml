# 0.11.0 refuses a hostmonitor.yaml with `rabbitmq: none`, so that line must go before the package is replaced.
- name: Remove the waiver of RabbitMQ before a rollback
  ansible.builtin.replace:
    path: "{{ _hostmonitor_installed_config }}"
    regexp: '^rabbitmq: *["'']?none\b.*\n?'
  register: _hostmonitor_stripped
  # 257 says that the file does not exist, as on a new controller.
  failed_when: _hostmonitor_stripped is failed and _hostmonitor_stripped.rc | default(0) != 257
