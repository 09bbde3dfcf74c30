# Finds out whether packages.yml will replace anything that recoveries need. If so, or if that is
# unknown, `_hostmonitor_compared.rc` is not 0. No recovery needs the files for events and metrics.
- name: Compare the controllers' package and files with the new ones
  ansible.builtin.command:
    cmd: sh
    stdin: |
      set -e
      has_checksum() { [ "$(sha256sum <"$1")" = "$2  -" ]; }
      {% if ansible_facts.pkg_mgr == 'apt' %}
      [ "$(dpkg-query -W -f '${db:Status-Status} ${Version}' hostmonitor)" = "installed $(dpkg-deb --field {{ _hostmonitor_copy }} Version)" ]
      {% else %}
      [ "$(rpm -q hostmonitor)" = "$(rpm -qp {{ _hostmonitor_copy }})" ]
      {% endif %}
      {% if _hostmonitor_ca_text is defined %}
      has_checksum {{ _hostmonitor_installed_ca }} {{ (_hostmonitor_ca_text ~ _hostmonitor_newline) | hash('sha256') }}
      {% endif %}
      {% if _hostmonitor_fencing_text | length > 0 %}
      has_checksum {{ _hostmonitor_installed_fencing }} {{ _hostmonitor_fencing_text | hash('sha256') }}
      {% endif %}
      {% if hostmonitor_matrix | length > 0 %}
      has_checksum {{ _hostmonitor_installed_matrix }} {{ lookup('ansible.builtin.file', _hostmonitor_path.matrix, rstrip=false) | hash('sha256') }}
      {% elif _hostmonitor_matrix_networks %}
      has_checksum {{ _hostmonitor_installed_matrix }} {{ _hostmonitor_derived_matrix | hash('sha256') }}
      {% endif %}
  vars:
    _hostmonitor_newline: "\n"
  when: _hostmonitor_role == 'controller' and _hostmonitor_before.rc == 0
  no_log: true # a password could be guessed from a checksum
  register: _hostmonitor_compared
  changed_when: false
  failed_when: false
