# Brings the package to the controllers, and finds the CA file that clouds.yaml names.
- name: Check that the package exists on the Ansible control node
  ansible.builtin.assert:
    that: _hostmonitor_package is ansible.builtin.file
    fail_msg: >-
      hostmonitor_package: {{ "the file '" ~ hostmonitor_package ~ "' does not exist on the Ansible control node." if hostmonitor_package
      else 'the role has no package for ' ~ ansible_facts.pkg_mgr ~ ' on ' ~ ansible_facts.architecture
      ~ '. Set the variable to the path of a .deb or .rpm.' }}
    quiet: true
  when: _hostmonitor_role == 'controller'

- name: Copy the hostmonitor package to the controllers
  ansible.builtin.copy:
    src: "{{ _hostmonitor_package }}"
    dest: "{{ _hostmonitor_copy }}"
    mode: "0644"
  when: _hostmonitor_role == 'controller'
  changed_when: false
  check_mode: false

- name: Find the CA file in clouds.yaml
  ansible.builtin.set_fact:
    _hostmonitor_ca_path: "{{ _hostmonitor_clouds_text | hostmonitor_ca_file(_hostmonitor_cloud_name) }}"
  when: hostmonitor_clouds | default('', true) | length > 0
  run_once: true

- name: Find the CA file on the hosts
  when: _hostmonitor_ca_path | default('') | length > 0
  block:
    - name: Check whether the controllers have the CA file
      ansible.builtin.command:
        cmd: sh
        stdin: |
          file={{ _hostmonitor_ca_path | quote }}
          user=consul
          getent passwd consul >/dev/null || user=nobody
          runuser -u $user -- test -r "$file" && echo readable || { [ -e "$file" ] && echo private; } || echo missing
      when: _hostmonitor_role == 'controller'
      register: _hostmonitor_own_ca
      changed_when: false
      check_mode: false

    - name: Check that the CA file exists
      ansible.builtin.assert:
        that: _hostmonitor_ca_path is ansible.builtin.file or 'missing' not in _hostmonitor_own_cas
        fail_msg: >-
          hostmonitor_clouds: the CA file {{ _hostmonitor_ca_path }} exists neither on the Ansible control node nor on all
          controllers. Put it on the control node, and the playbook copies it.
        quiet: true
      run_once: true

    # A file that all controllers have, such as the system's bundle, stays in use.
    - name: Take the CA file from the control node, unless all controllers can read their own
      ansible.builtin.set_fact:
        _hostmonitor_ca_text: "{{ lookup('ansible.builtin.file', _hostmonitor_ca_path) }}"
      when: _hostmonitor_ca_path is ansible.builtin.file and _hostmonitor_own_cas | unique != ['readable']
      run_once: true
