# Installs hostmonitor, and applies every later change. See docs/install-ansible.md.
#   ansible-playbook -i INVENTORY hostmonitor.yml
- name: Install hostmonitor and protect the compute hosts
  # A play without hosts would succeed silently. With localhost, its first task names what the
  # inventory lacks.
  hosts: "{{ (hostmonitor_controllers + hostmonitor_computes) or 'localhost' }}"
  become: true
  gather_facts: false
  vars:
    # The group names of kolla-ansible and openstack-ansible. The latter has used two spellings for
    # one.
    hostmonitor_controllers: >-
      {{ groups.get('control') or groups.get('shared_infra_hosts') or groups.get('shared-infra_hosts') or [] }}
    hostmonitor_computes: "{{ groups.get('compute') or groups.get('compute_hosts') or [] }}"
  roles:
    - hostmonitor
