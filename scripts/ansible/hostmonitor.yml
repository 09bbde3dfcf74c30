# From nothing to protected, and every change after that: ansible-playbook -i INVENTORY hostmonitor.yml
- name: Protect compute hosts
  # A play without hosts would end well. On localhost its first task says what the inventory lacks.
  hosts: "{{ (hostmonitor_controllers + hostmonitor_computes) or 'localhost' }}"
  become: true
  gather_facts: false
  vars:
    # As kolla-ansible and openstack-ansible call them; the latter has changed its mind on how to spell one.
    hostmonitor_controllers: >-
      {{ groups.get('control') or groups.get('shared_infra_hosts') or groups.get('shared-infra_hosts') or [] }}
    hostmonitor_computes: "{{ groups.get('compute') or groups.get('compute_hosts') or [] }}"
  roles:
    - hostmonitor
