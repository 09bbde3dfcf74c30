# Installs Consul on all hosts. The controllers also get the hostmonitor package, and the files that
# its configuration refers to.
- name: Add the package repository for Consul
  ansible.builtin.copy:
    content: "{{ hostmonitor_repository }}"
    dest: "/etc/{{ 'apt/sources.list.d/consul.sources' if ansible_facts.pkg_mgr == 'apt' else 'yum.repos.d/consul.repo' }}"
    mode: "0644"
  when: hostmonitor_repository | length > 0
  register: _hostmonitor_repository_now

- name: Update the apt cache
  ansible.builtin.apt:
    update_cache: true
  when: ansible_facts.pkg_mgr == 'apt' and _hostmonitor_repository_now is changed

- name: Install Consul
  ansible.builtin.package:
    name: "{{ hostmonitor_consul }}"
  when: "'/' not in hostmonitor_consul"

# The binary is tried beside its destination, because Ansible's temporary directory may be noexec.
- name: Copy the Consul binary
  ansible.builtin.copy:
    src: "{{ _hostmonitor_path.consul }}"
    dest: /usr/bin/consul
    mode: "0755"
    validate: sh -c 'trap "rm -f $1" EXIT; install "$0" "$1" && "$1" version' %s /usr/bin/consul.new
  when: "'/' in hostmonitor_consul"

# Compat 0.4.0: that release refuses the whole file if it has an identity.
- name: Remove the identities from fencing.yaml before a downgrade to a release without them
  ansible.builtin.copy:
    content: "{{ _hostmonitor_fencing_text }}"
    dest: /etc/hostmonitor/fencing.yaml
    owner: consul
    group: consul
    mode: "0600"
  when:
    - _hostmonitor_role == 'controller' and _hostmonitor_before.rc == 0
    - _hostmonitor_bmc_hosts | length > 0 and not _hostmonitor_knows_identity | bool
  diff: false
  no_log: true

- name: Install the hostmonitor package (.deb)
  ansible.builtin.apt:
    deb: "{{ _hostmonitor_copy }}"
    allow_downgrade: true # for a rollback
  when: _hostmonitor_role == 'controller' and ansible_facts.pkg_mgr == 'apt'

- name: Install the hostmonitor package (.rpm)
  ansible.builtin.dnf:
    name: "{{ _hostmonitor_copy }}"
    disable_gpg_check: true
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

- name: Write fencing.yaml
  ansible.builtin.copy:
    content: "{{ _hostmonitor_fencing_text }}"
    dest: /etc/hostmonitor/fencing.yaml
    owner: consul
    group: consul
    mode: "0600"
  when: _hostmonitor_role == 'controller' and (_hostmonitor_bmc_hosts | length > 0 or _hostmonitor_has_block | bool)
  diff: false
  no_log: true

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

- name: Set up the measuring of links on the controllers
  when: _hostmonitor_role == 'controller' and _hostmonitor_settings.measure_links | default(true) | bool
  block:
    - name: Check whether fping is installed
      ansible.builtin.stat:
        path: "{{ item }}"
      loop: [/usr/bin/fping, /usr/sbin/fping]
      register: _hostmonitor_fping
    # RHEL has it only in EPEL. Evacuations work without it, and `validate --online` has a note.
    - name: Install fping, if the distribution has it
      ansible.builtin.package:
        name: fping
        update_cache: true
      when: _hostmonitor_fping.results | selectattr('stat.exists') | list | length == 0
      failed_when: false

- name: Set up event delivery on the controllers
  when: _hostmonitor_role == 'controller' and hostmonitor_events_curl | length > 0
  block:
    - name: Check whether curl is installed
      ansible.builtin.stat:
        path: /usr/bin/curl
      register: _hostmonitor_curl
    - name: Install curl
      ansible.builtin.package:
        name: curl
        update_cache: true
      when: not _hostmonitor_curl.stat.exists
    - name: Write the curl options for events
      ansible.builtin.copy:
        content: "{{ hostmonitor_events_curl }}\n"
        dest: /etc/hostmonitor/events.curl
        group: consul
        mode: "0640"
      diff: false

- name: Set up Apprise on the controllers
  when: _hostmonitor_role == 'controller' and hostmonitor_events_apprise | length > 0
  block:
    # One from pip may be newer than the distribution's.
    - name: Check whether Apprise is installed
      ansible.builtin.stat:
        path: "{{ item }}"
      loop: [/usr/bin/apprise, /usr/local/bin/apprise]
      register: _hostmonitor_apprise
    - name: Install Apprise
      ansible.builtin.package:
        name: apprise
        update_cache: true
      when: _hostmonitor_apprise.results | selectattr('stat.exists') | list | length == 0
    - name: Write Apprise's URLs for events
      ansible.builtin.copy:
        content: "{{ hostmonitor_events_apprise }}\n"
        dest: /etc/hostmonitor/events.apprise
        group: consul
        mode: "0640"
      diff: false
