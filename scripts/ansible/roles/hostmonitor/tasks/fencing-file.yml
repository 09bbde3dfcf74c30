# Renders fencing.yaml in memory, as `_hostmonitor_fencing_text`. That is empty if fencing is disabled,
# or if the operator maintains the file on the controllers.

# Nothing is printed for an operator's own file. The exit code is 2 if there is no file.
- name: Read what an earlier run noted in the installed fencing.yaml
  ansible.builtin.command: # noqa: command-instead-of-module
    argv:
      [
        sed,
        -n,
        "s/^  # inventory name and host name: //p; s/^  # found on the host: //p; s/^  # the playbook's section: //p",
        "{{ _hostmonitor_installed_fencing }}",
      ]
  delegate_to: "{{ _hostmonitor_first }}"
  run_once: true
  register: _hostmonitor_installed_bmcs
  changed_when: false
  failed_when: false
  check_mode: false

- name: Find the BMCs, and the identities of their hosts
  ansible.builtin.import_tasks: machines.yml

- name: Check that every compute host has a BMC
  ansible.builtin.assert:
    that: _hostmonitor_without_bmc | length == 0 or _hostmonitor_may_lack_bmc | bool or _hostmonitor_has_block | bool
    fail_msg: >-
      hostmonitor_bmc: fencing is enabled, but this variable is not set for {{ _hostmonitor_without_bmc | sort | join(', ') }},
      or uses an undefined variable. A host without a BMC would never be evacuated. Nothing was changed.
      To have the BMCs found, set hostmonitor_bmc_username and hostmonitor_bmc_password for all hosts. See docs/ansible-fencing.md.
    quiet: true
  vars:
    _hostmonitor_without_bmc: "{{ hostmonitor_computes | difference(_hostmonitor_bmc_hosts) }}"
    _hostmonitor_has_own_file: >-
      {{ hostmonitor_config.fencing.file is defined or (_hostmonitor_installed_bmcs.rc == 0 and not _hostmonitor_installed_bmcs.stdout) }}
    _hostmonitor_may_lack_bmc: "{{ _hostmonitor_chooses_hosts if _hostmonitor_bmc_hosts else _hostmonitor_has_own_file }}"
  when: _hostmonitor_has_fencing | bool
  run_once: true

- name: Check that hostmonitor_config does not replace the playbook's files
  ansible.builtin.assert:
    that:
      - not (_hostmonitor_bmc_hosts or _hostmonitor_has_block | bool) or hostmonitor_config.fencing.file is not defined
      - hostmonitor_matrix | length == 0 or hostmonitor_config.matrix_file is not defined
    fail_msg: >-
      hostmonitor_config: remove fencing.file if you set hostmonitor_bmc, hostmonitor_bmc_username or hostmonitor_block, and
      matrix_file if you set hostmonitor_matrix. The playbook's own file would be ignored. Nothing was changed.
    quiet: true
  run_once: true

- name: Render fencing.yaml
  ansible.builtin.set_fact:
    _hostmonitor_fencing_text: "{{ lookup('ansible.builtin.template', 'fencing.yaml.j2') if _hostmonitor_bmc_hosts or _hostmonitor_has_block | bool else '' }}"
  run_once: true
  no_log: true

- name: List the fence agents in use
  ansible.builtin.set_fact:
    _hostmonitor_fence_agents: "{{ _hostmonitor_fencing_text | hostmonitor_used_agents }}"
  when: _hostmonitor_bmc_hosts | length > 0
  run_once: true
