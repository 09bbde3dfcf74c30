# Makes the crash kernel of a compute host announce itself, which kdump-tools of Debian and Ubuntu cannot do.
# That kernel starts systemd from the host's own disk, with the unit kdump-tools-dump.service as its goal. Only it
# has /proc/vmcore, so the units run in no other kernel.
- name: Set up the sender for kdump
  when: _hostmonitor_sends_kdump | bool
  block:
    - name: Write the units for the crash kernel
      ansible.builtin.template:
        src: "{{ item }}.j2"
        dest: /etc/systemd/system/{{ item }}
        mode: "0644"
      loop: "{{ _hostmonitor_kdump_units }}"

    # The module would fail in check mode, when the units are not written.
    - name: Enable the units for the crash kernel # noqa: command-instead-of-module
      ansible.builtin.command:
        cmd: systemctl enable {{ item }}
        creates: /etc/systemd/system/kdump-tools-dump.service.wants/{{ item }}
      loop: "{{ _hostmonitor_kdump_units }}"

    - name: Check whether kdump-tools has loaded a crash kernel
      ansible.builtin.command: sh -c 'systemctl -q is-active kdump-tools && grep -qx 1 /sys/kernel/kexec_crash_loaded'
      register: _hostmonitor_crash_kernel
      changed_when: false
      failed_when: false
      check_mode: false

- name: Remove the sender for kdump if it is disabled
  ansible.builtin.shell:
    cmd: |
      set -e
      cd /etc/systemd/system
      for unit in hostmonitor-kdump-*.service; do systemctl disable $unit; rm $unit; done
    removes: /etc/systemd/system/hostmonitor-kdump-*.service
  when: not _hostmonitor_sends_kdump | bool
