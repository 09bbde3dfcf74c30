# Installs Consul on all hosts. A running agent keeps its binary until the installer restarts it.
- name: Add the package repository for Consul
  ansible.builtin.import_tasks: write-secret-file.yml
  vars:
    _hostmonitor_file:
      path: "/etc/{{ 'apt/sources.list.d/consul.sources' if ansible_facts.pkg_mgr == 'apt' else 'yum.repos.d/consul.repo' }}"
      owner: root:root
      # Any part of a URL may be a token. apt only warns other users of a file that they cannot read.
      mode: "0600"
    _hostmonitor_file_text: "{{ hostmonitor_repository }}"
  when: hostmonitor_repository is truthy

- name: Update the apt cache
  ansible.builtin.apt:
    update_cache: true
  when: ansible_facts.pkg_mgr == 'apt' and _hostmonitor_written is changed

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
