# Installs the hostmonitor package on the controllers, and the files that its configuration refers to.

# Compat 0.4.0: that release refuses the whole file if it has an identity.
- name: Remove the identities from fencing.yaml before a downgrade to a release without them
  ansible.builtin.import_tasks: write-fencing-file.yml
  when:
    - _hostmonitor_role == 'controller' and _hostmonitor_before.rc == 0
    - _hostmonitor_bmc_hosts | length > 0 and not _hostmonitor_knows_identity | bool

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

# Compat 0.2.0: that release refuses this key, and the whole file is replaced only minutes later.
- name: Remove vm_disks after a downgrade to a release without it # noqa: command-instead-of-module
  ansible.builtin.command:
    cmd: sed -i /^vm_disks:/d /etc/hostmonitor/hostmonitor.yaml
    removes: /etc/hostmonitor/hostmonitor.yaml
    creates: /usr/lib/hostmonitor/checks/room.js
  when: _hostmonitor_role == 'controller'
  changed_when: false

# Compat 0.3.0: the same for this key, and for its section if that is empty then.
- name: Remove max_instances_per_host after a downgrade to a release without it
  ansible.builtin.shell:
    cmd: |
      grep -rqF max_instances_per_host /usr/lib/hostmonitor/scripts || ! grep -q max_instances_per_host hostmonitor.yaml ||
        sed -i -zE 's/\n +max_instances_per_host:[^\n]*//; s/\nroom:\n$/\n/; s/\nroom:(\n[^ ])/\1/' hostmonitor.yaml
    chdir: /etc/hostmonitor
  when: _hostmonitor_role == 'controller'
  changed_when: false

# Compat 0.4.0: the same for this key.
- name: Remove masakari.wait after a downgrade to a release without it
  ansible.builtin.shell:
    cmd: |
      grep -rqF /masakari/wait /usr/lib/hostmonitor/scripts || ! grep -qs '^ *wait:' hostmonitor.yaml ||
        sed -i '/^masakari:/,/^[^ ]/{/^ *wait:/d}' hostmonitor.yaml
    chdir: /etc/hostmonitor
  when: _hostmonitor_role == 'controller'
  changed_when: false

- name: Write OpenStack's CA file
  ansible.builtin.copy:
    content: "{{ _hostmonitor_ca_text }}\n"
    dest: "{{ _hostmonitor_installed_ca }}"
    mode: "0644"
  when: _hostmonitor_role == 'controller' and _hostmonitor_ca_text is defined

- name: Install fencing.yaml
  ansible.builtin.import_tasks: write-fencing-file.yml
  when: _hostmonitor_role == 'controller' and (_hostmonitor_bmc_hosts | length > 0 or _hostmonitor_has_block | bool)

# An existing directory may be node_exporter's own, and keeps its owner.
- name: Create the directory for metrics
  ansible.builtin.command:
    argv: [install, -d, -m, "0755", -o, consul, -g, consul, "{{ hostmonitor_config.metrics_dir }}"]
    creates: "{{ hostmonitor_config.metrics_dir }}"
  when: _hostmonitor_role == 'controller' and hostmonitor_config.metrics_dir | default('') is match('/')

- name: Copy the matrix
  ansible.builtin.copy:
    src: "{{ _hostmonitor_path.matrix }}"
    dest: /etc/hostmonitor/matrix.yaml
    owner: root
    group: consul
    mode: "0640"
  when: _hostmonitor_role == 'controller' and hostmonitor_matrix | length > 0

- name: Write the curl options for events
  ansible.builtin.copy:
    content: "{{ hostmonitor_events_curl }}\n"
    dest: /etc/hostmonitor/events.curl
    group: consul
    mode: "0640"
  when: _hostmonitor_role == 'controller' and hostmonitor_events_curl | length > 0
  diff: false

- name: Write Apprise's URLs for events
  ansible.builtin.copy:
    content: "{{ hostmonitor_events_apprise }}\n"
    dest: /etc/hostmonitor/events.apprise
    group: consul
    mode: "0640"
  when: _hostmonitor_role == 'controller' and hostmonitor_events_apprise | length > 0
  diff: false
