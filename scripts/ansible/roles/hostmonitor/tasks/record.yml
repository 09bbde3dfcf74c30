# Finds the packages that a host lacks, as `_hostmonitor_missing`. It records all that the role is about
# to add, so that a removal takes away only that.
- name: Record the programs and the user that the host lacks
  ansible.builtin.command:
    cmd: sh
    stdin: |
      set -e
      PATH=$PATH:/usr/local/bin:/usr/sbin
      # PACKAGE PROGRAM...: prints the package, unless it is installed or the host has those programs anyway.
      print_if_missing() {
        {{ 'dpkg -s "$1" 2>/dev/null | grep -q "^Status: .* installed"' if ansible_facts.pkg_mgr == 'apt' else 'rpm -q "$1" >/dev/null' }} && return
        package=$1
        [ $# = 1 ] && echo "$package" && return
        shift
        for program; do command -v "$program" >/dev/null || { echo "$package" && return; }; done
      }
      missing=$(
        :
      {% for package in _hostmonitor_packages %}
        print_if_missing {{ ([package] + _hostmonitor_programs.get(package, [])) | map('quote') | join(' ') }}
      {% endfor %}
      )
      echo "$missing"
      {{ 'exit' if ansible_check_mode else '' }}
      record={{ _hostmonitor_record }}
      {
        {{ _hostmonitor_read_record }}
        command -v consul >/dev/null || echo binary
        getent passwd consul >/dev/null || echo user
        for package in $missing; do echo "package $package"; done
      } | sort -u >$record.new
      mv $record.new $record
  vars:
    _hostmonitor_programs: "{{ _hostmonitor_agent_packages | combine(_hostmonitor_event_packages, _hostmonitor_link_packages) }}"
    _hostmonitor_packages: >-
      {{ ([] if '/' in hostmonitor_consul else [hostmonitor_consul])
      + (_hostmonitor_fence_packages + _hostmonitor_event_packages | list + _hostmonitor_link_packages | list
      if _hostmonitor_role == 'controller' else []) }}
  register: _hostmonitor_missing
  changed_when: false
  check_mode: false
