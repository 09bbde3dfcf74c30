# Runs the installer on one batch of hosts. With `_hostmonitor_is_preview`, it only lists what it would change.
# The installer contains secrets, but its output does not. The braces make sh read the whole script,
# even if it exits early.
- name: Run the installer script
  ansible.builtin.command:
    cmd: sh
    stdin: |
      {
      {{ dict(_hostmonitor_installers.stdout_lines | map('split'))[inventory_hostname] | b64decode }}
      }
  environment:
    CHECK: "{{ 'yes' if ansible_check_mode or _hostmonitor_is_preview is defined else '' }}"
  throttle: "{{ 1 if _hostmonitor_role == 'controller' and _hostmonitor_is_preview is not defined else 0 }}"
  no_log: true
  register: _hostmonitor_installed
  changed_when: _hostmonitor_is_preview is not defined and _hostmonitor_installed.stdout | default('') | length > 0
  failed_when: false
  check_mode: false

- name: Show the installer's changes
  ansible.builtin.debug:
    msg: "{{ _hostmonitor_installed.stdout_lines }}"
  when: _hostmonitor_is_preview is not defined and _hostmonitor_installed.stdout | default('') | length > 0

# Only a run_once task ends the play for all hosts. No task above may fail, or no host might be left
# to run this one.
- name: Check that the installer succeeded on every host of the batch
  ansible.builtin.assert:
    that: not _hostmonitor_failed_installs
    fail_msg: "The installer failed on {{ _hostmonitor_failed_installs }}"
    quiet: true
  run_once: true
