# Finds out where the VMs have their disks, and how the hosts reach them. It sets `_hostmonitor_storage`,
# `_hostmonitor_found_access` for the section `block` of fencing.yaml, and `_hostmonitor_objections`.

# Nothing is installed on these hosts, so one that cannot be read fails no task. open-points.yml judges that.
- name: Read Cinder's backends on its hosts outside the play
  ansible.builtin.command:
    argv:
      [
        python3,
        -I,
        "-",
        "{{ _hostmonitor_etc }}",
        "{{ hostvars[item].node_config_directory | default(node_config_directory) | default(_hostmonitor_etc ~ '/kolla') }}",
      ]
    stdin: "{{ lookup('ansible.builtin.file', role_path ~ '/files/read_openstack.py') }}"
  loop: "{{ _hostmonitor_volume_hosts | difference(hostmonitor_controllers + hostmonitor_computes) | sort }}"
  delegate_to: "{{ item }}"
  run_once: true
  register: _hostmonitor_outside_settings
  ignore_unreachable: true
  ignore_errors: true
  changed_when: false
  check_mode: false

- name: Sum up Nova's disks and Cinder's backends
  ansible.builtin.set_fact:
    _hostmonitor_storage: >-
      {{ _hostmonitor_openstack | hostmonitor_sum_up_storage(_hostmonitor_outside, hostmonitor_computes | select('in', ansible_play_hosts) | list,
      _hostmonitor_volume_hosts, _hostmonitor_needed) }}
    _hostmonitor_own_monitors: "{{ _hostmonitor_own_block.mon_host | default('', true) | string | hostmonitor_parse_servers }}"
    _hostmonitor_read_outside: "{{ _hostmonitor_outside | list }}"
    _hostmonitor_unread_outside: "{{ _hostmonitor_unreachable }}"
  vars:
    _hostmonitor_outside: "{{ _hostmonitor_outside_settings.results | default([]) | hostmonitor_outputs_by_host }}"
    _hostmonitor_unreachable: >-
      {{ _hostmonitor_volume_hosts | difference(hostmonitor_controllers + hostmonitor_computes + _hostmonitor_outside | list) | sort }}
    _hostmonitor_declared: "{{ ['enable_cinder', 'cinder_backends'] | hostmonitor_own_values }}"
    # The hosts on which a cinder.conf is missed. kolla-ansible's inventory has that group even without Cinder.
    _hostmonitor_needed: >-
      {{ _hostmonitor_volume_hosts or hostmonitor_controllers
      if _hostmonitor_declared.enable_cinder | default(false) | bool or _hostmonitor_declared.cinder_backends | default(false)
      else _hostmonitor_unreachable if _hostmonitor_is_kolla | bool else _hostmonitor_volume_hosts }}
  run_once: true

- name: Read each host's routes to the storage
  ansible.builtin.command:
    argv: "{{ [_hostmonitor_python, '-I', '-'] + _hostmonitor_storage.servers + _hostmonitor_own_monitors }}"
    stdin: "{{ lookup('ansible.builtin.file', role_path ~ '/files/read_routes.py') }}"
  when: (_hostmonitor_storage.servers + _hostmonitor_own_monitors) | length > 0
  register: _hostmonitor_own_routes
  changed_when: false
  check_mode: false

- name: Read the routes of Cinder's hosts outside the play
  ansible.builtin.command:
    argv: "{{ ['python3', '-I', '-'] + _hostmonitor_storage.servers + _hostmonitor_own_monitors }}"
    stdin: "{{ lookup('ansible.builtin.file', role_path ~ '/files/read_routes.py') }}"
  loop: "{{ _hostmonitor_read_outside if _hostmonitor_has_block | bool else [] }}"
  delegate_to: "{{ item }}"
  run_once: true
  register: _hostmonitor_outside_routes
  ignore_unreachable: true
  ignore_errors: true
  changed_when: false
  check_mode: false

- name: Read what an earlier run has found out about Ceph, if this run misses hosts
  ansible.builtin.command: # noqa: command-instead-of-module
    argv: [sed, -n, "s/^  # found for Ceph: //p", "{{ _hostmonitor_installed_fencing }}"]
  when: _hostmonitor_has_block | bool and (_hostmonitor_left_out + _hostmonitor_unread_outside) | length > 0
  delegate_to: "{{ _hostmonitor_first }}"
  run_once: true
  register: _hostmonitor_earlier_access
  changed_when: false
  failed_when: false
  check_mode: false

- name: Compare the variables with the storage
  ansible.builtin.set_fact:
    _hostmonitor_found_access: >-
      {{ _hostmonitor_storage | hostmonitor_ceph_access(_hostmonitor_routes, hostmonitor_computes, _hostmonitor_own_monitors,
      _hostmonitor_earlier_access.stdout | default('{}', true) | from_json) }}
    _hostmonitor_objections: >-
      {{ _hostmonitor_storage | hostmonitor_object_to_storage(_hostmonitor_chosen, hostmonitor_computes | select('in', ansible_play_hosts)
      | hostmonitor_host_values(['_hostmonitor_own_interfaces', '_hostmonitor_bindable']), _hostmonitor_routes) }}
  vars:
    _hostmonitor_routes: >-
      {{ dict(ansible_play_hosts | zip(ansible_play_hosts | map('extract', hostvars, '_hostmonitor_own_routes')
      | map(attribute='stdout', default='{}') | map('from_json')))
      | combine(_hostmonitor_outside_routes.results | default([]) | hostmonitor_outputs_by_host) }}
    _hostmonitor_chosen:
      recommended: "{{ hostmonitor_recommended }}"
      has_block: "{{ _hostmonitor_keeps_block | bool }}"
      monitors: "{{ _hostmonitor_own_monitors }}"
      wait: "{{ _hostmonitor_masakari_wait }}"
      volume_hosts: "{{ _hostmonitor_volume_hosts | hostmonitor_host_values(['physical_host']) }}"
  run_once: true
