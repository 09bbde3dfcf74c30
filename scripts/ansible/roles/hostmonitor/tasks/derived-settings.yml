# Compat 0.2.0: an earlier release refuses settings that it does not know, and the playbook can roll
# back to one. So the role adds a derived setting only if the installed code has its name.
- name: Find the derived settings that the installed release supports
  ansible.builtin.command: grep -rhoF -e vm_disks -e max_instances_per_host -e /masakari/wait /usr/lib/hostmonitor/scripts
  delegate_to: "{{ _hostmonitor_first }}"
  run_once: true
  register: _hostmonitor_supported
  changed_when: false
  failed_when: _hostmonitor_supported.rc > 1
  check_mode: false
