# Compat 0.2.0: an earlier release refuses settings that it does not know, and the playbook can roll
# back to one. So the role adds a derived setting only if the installed code has its name.
- name: Find the derived settings that the installed release supports
  ansible.builtin.command: >-
    grep -rhoF -e vm_disks -e max_instances_per_host -e /masakari/wait -e resumes_guests /usr/lib/hostmonitor/scripts
  delegate_to: "{{ _hostmonitor_first }}"
  run_once: true
  register: _hostmonitor_supported
  changed_when: false
  failed_when: _hostmonitor_supported.rc > 1
  check_mode: false

# Compat 0.5.0: that release refuses this section, and the whole file is replaced only minutes later.
- name: Remove the section nova after a downgrade to a release without it # noqa: command-instead-of-module
  ansible.builtin.command:
    argv: [sed, -i, "/^nova:/,/^[^ ]/ { /^nova:/d; /^ /d }", "{{ _hostmonitor_installed_config }}"]
    removes: "{{ _hostmonitor_installed_config }}"
  when: _hostmonitor_role == 'controller' and 'resumes_guests' not in _hostmonitor_supported.stdout_lines
  changed_when: false
