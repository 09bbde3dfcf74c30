# Prints what the role has derived from the inventory and the hosts, before anything is changed.
- name: Read the settings of Nova and Masakari
  ansible.builtin.import_tasks: openstack-settings.yml

- name: Note where the inventory has the disks of VMs
  ansible.builtin.set_fact:
    _hostmonitor_declared_disks: "{{ dict(hostmonitor_computes | zip(_hostmonitor_disks.split())) }}"
  vars:
    # One value for each compute host. An NFS share counts only if Nova's instances are on it. A
    # directory of kolla-ansible's may or may not be an NFS mount.
    _hostmonitor_disks: >-
      {% for host in hostmonitor_computes | hostmonitor_host_values(_hostmonitor_disk_variables + ['network_interface', 'provider_networks']) %}
      {% set home = host.nova_system_home_folder | default('/var/lib/nova') %}
      {% set mounts = host.nova_nfs_client | default([], true) | map(attribute='local_path', default='') | map('regex_replace', '/+$', '') %}
      {% if mounts | intersect([home, home ~ '/instances']) %} nfs:{{ home }}/instances
      {% elif host.nova_backend_ceph | default(false) | bool or host.nova_libvirt_images_rbd_pool | default('') %} ceph
      {% elif '/' in host.nova_instance_datadir_volume | default('') or not host.enable_nova_libvirt_container | default(true) | bool %} unknown
      {% elif _hostmonitor_is_kolla | bool or 'nova_backend_ceph' in host or 'network_interface' in host
      or 'nova_libvirt_images_rbd_pool' in host or 'provider_networks' in host %} local
      {% else %} unknown
      {% endif %}
      {% endfor %}
  run_once: true

- name: Derive the kind of VM disks, and what else the checklist needs
  ansible.builtin.import_tasks: nova-facts.yml

- name: Show the networks, interfaces and kind of disks
  ansible.builtin.debug:
    msg: "{{ lookup('ansible.builtin.template', 'summary.j2').splitlines() + _hostmonitor_warnings }}"
  run_once: true
