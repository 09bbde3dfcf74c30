# Tries a changed fencing configuration before it takes effect. An unchanged one is tried if it has a critical finding.

# `validate` reads the BMCs of the hosts that Consul has, so there are none before the first installation.
- name: Read the BMCs with the new fencing configuration
  ansible.builtin.shell:
    cmd: |
      {{ _hostmonitor_preflight_script }}
      fencing_section() { awk '/^[^ ]/ { inside = /^fencing:/ } inside && NF' "$1"; }
      if [ {{ _hostmonitor_validation.rc | default(0) }} = 0 ] &&
        [ "$(fencing_section hostmonitor.yaml)" = "$(fencing_section {{ _hostmonitor_installed_config }})" ]; then
        [ -e fencing.yaml ] && ! cmp -s fencing.yaml /etc/hostmonitor/fencing.yaml || exit 0
      fi
      code=0
      hostmonitor validate --online --config hostmonitor.yaml >report 2>errors || code=$?
      grep -h -e ' .bmc-unreadable.$' -e ' .bmc-foreign.$' -e ' .ceph-unreadable.$' report errors >&2 || true
      # If it failed without this line, validate ended before it had read the BMCs.
      grep -o 'BMCs: [0-9].*' report || [ $code = 0 ] || { echo 'The BMCs were not read.' >&2; cat errors >&2; exit 1; }
    stdin: "{{ _hostmonitor_input_files }}"
  when: _hostmonitor_before.rc == 0 and hostmonitor_look_first | bool and not ansible_check_mode
  delegate_to: "{{ _hostmonitor_first }}"
  run_once: true
  no_log: true
  register: _hostmonitor_bmc_reading
  changed_when: false
  failed_when: false

# BMCs for which there was no time are a warning, or a large cloud with slow BMCs could never be changed.
- name: Check that no BMC has failed
  ansible.builtin.assert:
    that: _hostmonitor_bmc_reading.rc | default(1) == 0 and _hostmonitor_faults | length == 0
    fail_msg: >-
      hostmonitor_bmc or hostmonitor_bmc_defaults:
      {{ _hostmonitor_faults | join(' ') if _hostmonitor_bmc_reading.rc | default(1) == 0 else _hostmonitor_bmc_reading | hostmonitor_failure }}
      The configuration was not changed. Correct the variables, or repair the device. A host that is no longer in the
      inventory must first leave Consul: see docs/hosts.md#remove-a-host.
    success_msg: "{{ _hostmonitor_bmc_reading.stdout | default('') }}"
    quiet: "{{ not _hostmonitor_bmc_reading.stdout | default('') }}"
  vars:
    _hostmonitor_faults: >-
      {{ _hostmonitor_bmc_reading.stderr_lines | default([])
      | hostmonitor_without_missing_bmcs(_hostmonitor_settings.mode == 'observe' or _hostmonitor_lists_no_bmc | bool)
      | hostmonitor_new_faults(_hostmonitor_validation.stdout_lines | default([]) + _hostmonitor_validation.stderr_lines | default([]),
      _hostmonitor_retired + _hostmonitor_old_names.values() | list) }}
  when: _hostmonitor_bmc_reading is not skipped
  run_once: true
