# Installs the hostmonitor package on the controllers, and the files that its configuration refers to.
# Whatever recoveries need must also be in compare.yml, or it is replaced without a pause.

- name: Install the hostmonitor package (.deb)
  ansible.builtin.apt:
    deb: "{{ _hostmonitor_copy }}"
    allow_downgrade: true # for a rollback
  when: _hostmonitor_role == 'controller' and ansible_facts.pkg_mgr == 'apt'

- name: Install the hostmonitor package (.rpm)
  ansible.builtin.dnf:
    name: "{{ _hostmonitor_copy }}"
    disable_gpg_check: true
    install_weak_deps: false
    allow_downgrade: true
  when: _hostmonitor_role == 'controller' and ansible_facts.pkg_mgr != 'apt'

- name: Write OpenStack's CA file
  ansible.builtin.copy:
    content: "{{ _hostmonitor_ca_text }}\n"
    dest: "{{ _hostmonitor_installed_ca }}"
    mode: "0644"
  when: _hostmonitor_role == 'controller' and _hostmonitor_ca_text is defined

- name: Install fencing.yaml
  ansible.builtin.import_tasks: write-secret-file.yml
  vars:
    _hostmonitor_file:
      { path: "{{ _hostmonitor_installed_fencing }}", owner: "consul:consul", mode: "0600" }
    _hostmonitor_file_text: "{{ _hostmonitor_fencing_text }}"
  when: _hostmonitor_role == 'controller' and _hostmonitor_fencing_text | length > 0

# An existing directory may be node_exporter's own, and keeps its owner.
- name: Create the directory for metrics
  ansible.builtin.command:
    argv: [install, -d, -m, "0755", -o, consul, -g, consul, "{{ hostmonitor_config.metrics_dir }}"]
    creates: "{{ hostmonitor_config.metrics_dir }}"
  when: _hostmonitor_role == 'controller' and hostmonitor_config.metrics_dir | default('') is match('/')

- name: Copy the matrix
  ansible.builtin.copy:
    src: "{{ _hostmonitor_path.matrix }}"
    dest: "{{ _hostmonitor_installed_matrix }}"
    owner: root
    group: consul
    mode: "0640"
  when: _hostmonitor_role == 'controller' and hostmonitor_matrix | length > 0

- name: Write the matrix for a storage array
  ansible.builtin.copy:
    content: "{{ _hostmonitor_derived_matrix }}"
    dest: "{{ _hostmonitor_installed_matrix }}"
    owner: root
    group: consul
    mode: "0640"
  when: _hostmonitor_role == 'controller' and _hostmonitor_matrix_networks | length > 0

- name: Install the curl options for events
  ansible.builtin.import_tasks: write-secret-file.yml
  vars:
    _hostmonitor_file: { path: /etc/hostmonitor/events.curl, owner: "root:consul", mode: "0640" }
    _hostmonitor_file_text: "{{ hostmonitor_events_curl }}\n"
  when: _hostmonitor_role == 'controller' and hostmonitor_events_curl is truthy

- name: Install Apprise's URLs for events
  ansible.builtin.import_tasks: write-secret-file.yml
  vars:
    _hostmonitor_file: { path: /etc/hostmonitor/events.apprise, owner: "root:consul", mode: "0640" }
    _hostmonitor_file_text: "{{ hostmonitor_events_apprise }}\n"
  when: _hostmonitor_role == 'controller' and hostmonitor_events_apprise is truthy
