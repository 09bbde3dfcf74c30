# Writes fencing.yaml. It contains passwords, so only the cause of a failure is shown.
- name: Write fencing.yaml
  ansible.builtin.copy:
    content: "{{ _hostmonitor_fencing_text }}"
    dest: "{{ _hostmonitor_installed_fencing }}"
    owner: consul
    group: consul
    mode: "0600"
  diff: false
  no_log: true
  register: _hostmonitor_written
  ignore_errors: true

- name: Say why fencing.yaml could not be written
  ansible.builtin.fail:
    msg: "{{ _hostmonitor_installed_fencing }}: {{ _hostmonitor_written | hostmonitor_failure }}"
  when: _hostmonitor_written is failed
