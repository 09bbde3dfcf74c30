# Installs, changes or removes hostmonitor. See docs/install-ansible.md.
#   ansible-playbook -i INVENTORY hostmonitor.deploy.site    from the collection
#   ansible-playbook -i INVENTORY hostmonitor.yml            from a checkout
- name: Deploy hostmonitor
  # A play without hosts would succeed silently. With localhost, its first task names what the
  # inventory lacks.
  hosts: "{{ (hostmonitor_controllers + hostmonitor_computes) or 'localhost' }}"
  become: true
  gather_facts: false
  vars:
    # The role's defaults, which `hosts` needs before the role runs.
    hostmonitor_controllers: >-
      {{ groups.get('control') or groups.get('shared_infra_hosts') or groups.get('shared-infra_hosts') or [] }}
    hostmonitor_computes: "{{ groups.get('compute') or groups.get('compute_hosts') or [] }}"
  tasks:
    # A collection has no ansible.cfg. Without pipelining, a task's secrets are written to the host's
    # disk. Without keepalives, a host that fails blocks the play for a long time. ssh takes the first
    # value of an option, so the operator's own options win.
    - name: Enable pipelining and keepalives for SSH
      ansible.builtin.set_fact:
        # Among a task's own variables it is always defined.
        ansible_pipelining: "{{ hostvars[inventory_hostname].ansible_pipelining | default(true) }}"
        ansible_ssh_extra_args: >-
          {{ lookup('ansible.builtin.config', 'ssh_extra_args', plugin_type='connection', plugin_name='ssh') or '' }}
          -o ServerAliveInterval=5 -o ServerAliveCountMax=3
      tags: always

    # The role validates its arguments itself, after it has read the deployment's variable files.
    - name: Run the role
      ansible.builtin.import_role:
        name: hostmonitor
        rolespec_validate: false
