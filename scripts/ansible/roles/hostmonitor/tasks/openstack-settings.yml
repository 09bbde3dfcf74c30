# Reads the options of Nova and Masakari that matter for an evacuation. openstack-warnings.j2 judges them.
- name: Read the settings of OpenStack's services
  ansible.builtin.command:
    argv: >-
      {{ [_hostmonitor_python, '-I', '-', _hostmonitor_etc, node_config_directory | default(_hostmonitor_etc ~ '/kolla')]
      + (['controller'] if inventory_hostname in hostmonitor_controllers else [])
      + (['compute'] if inventory_hostname in hostmonitor_computes else []) }}
    stdin: "{{ lookup('ansible.builtin.file', role_path ~ '/files/read_openstack.py') }}"
  register: _hostmonitor_own_openstack
  changed_when: false
  check_mode: false

# Most hosts have the same settings, so each setting is listed once, with its hosts.
- name: Collect the settings of all hosts
  ansible.builtin.set_fact:
    _hostmonitor_openstack: >-
      {%- set settings = {} -%}
      {%- for host in ansible_play_hosts -%}
      {%- for setting in hostvars[host]._hostmonitor_own_openstack.stdout | from_json -%}
      {%- set _ = settings.setdefault(setting | to_json, dict(setting, hosts=[])).hosts.append(host) -%}
      {%- endfor -%}
      {%- endfor -%}
      {{ settings.values() | list }}
  run_once: true
