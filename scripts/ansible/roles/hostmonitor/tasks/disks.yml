# Derives where VM disks are stored from the variables of kolla-ansible or openstack-ansible.
# `vm_disks` in hostmonitor_config takes precedence.
- name: Check whether the installed release supports vm_disks
  ansible.builtin.stat:
    path: /usr/lib/hostmonitor/checks/room.js
  delegate_to: "{{ hostmonitor_first }}"
  run_once: true
  register: hostmonitor_capacity_check

- name: Derive vm_disks from the inventory
  ansible.builtin.set_fact:
    hostmonitor_found_disks: >-
      {{ 'local' if 'local' in hostmonitor_disks else '' if 'unknown' in hostmonitor_disks else 'shared' }}
  vars:
    # One value for each compute host. A directory of kolla-ansible's may or may not be an NFS
    # mount.
    hostmonitor_disks: >-
      {% for host in hostmonitor_computes | map('extract', hostvars) %}
      {% if host.nova_backend_ceph | default(false) | bool
      or host.nova_libvirt_images_rbd_pool | default('') or host.nova_nfs_client | default([]) %} shared
      {% elif '/' in host.nova_instance_datadir_volume | default('') %} unknown
      {% elif 'nova_backend_ceph' in host or 'kolla_internal_vip_address' in host or 'network_interface' in host
      or 'nova_libvirt_images_rbd_pool' in host or 'provider_networks' in host %} local
      {% else %} unknown
      {% endif %}
      {% endfor %}
  when: hostmonitor_capacity_check.stat.exists
  run_once: true
