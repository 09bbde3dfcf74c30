# The playbook changes no file of OpenStack, because the deployment tool would overwrite it.
- name: Print the lines that masakari.conf lacks
  hostmonitor_print:
    text: "{{ _hostmonitor_masakari_lines }}"
  when: _hostmonitor_masakari_lines | default('', true) | trim | length > 0
  run_once: true
