# Records what the role is about to add to a host, so that a removal takes away only that.
- name: Record the programs and the user that the host lacks
  ansible.builtin.command:
    cmd: sh
    stdin: |
      set -e
      record={{ _hostmonitor_record }}
      {
        {{ _hostmonitor_read_record }}
        command -v consul >/dev/null || echo binary
        getent passwd consul >/dev/null || echo user
        for name in {{ _hostmonitor_packages | map('quote') | join(' ') }}; do
          {{ 'dpkg -s "$name" 2>/dev/null | grep -q "^Status: .* installed"' if ansible_facts.pkg_mgr == 'apt' else 'rpm -q "$name" >/dev/null' }} ||
            { [ "$name" = curl ] && [ -e /usr/bin/curl ]; } ||
            { [ "$name" = apprise ] && command -v apprise >/dev/null; } || echo "package $name"
        done
      } | sort -u >$record.new
      mv $record.new $record
  vars:
    _hostmonitor_is_controller: "{{ _hostmonitor_role == 'controller' }}"
    _hostmonitor_packages: >-
      {{ ([] if '/' in hostmonitor_consul else [hostmonitor_consul])
      + (_hostmonitor_fence_packages if _hostmonitor_is_controller | bool else [])
      + (['fping'] if _hostmonitor_is_controller | bool and _hostmonitor_settings.measure_links | default(true) | bool else [])
      + (['curl'] if _hostmonitor_is_controller | bool and hostmonitor_events_curl else [])
      + (['apprise'] if _hostmonitor_is_controller | bool and hostmonitor_events_apprise else []) }}
  changed_when: false
