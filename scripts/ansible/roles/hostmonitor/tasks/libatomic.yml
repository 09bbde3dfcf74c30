# The package's Node needs libatomic, and the preflight checks already run that Node. So this is the only change before
# those checks. A removal leaves the library.
- name: Look for libatomic
  ansible.builtin.command:
    cmd: /sbin/ldconfig --print-cache
  register: _hostmonitor_libraries
  changed_when: false
  check_mode: false

- name: Install libatomic
  ansible.builtin.package:
    name: "{{ 'libatomic1' if ansible_facts.pkg_mgr == 'apt' else 'libatomic' }}"
    update_cache: true
  when: "'libatomic.so.1' not in _hostmonitor_libraries.stdout"
