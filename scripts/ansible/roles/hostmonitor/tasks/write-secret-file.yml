# Writes `_hostmonitor_file_text` to `_hostmonitor_file.path`, with that `owner` and `mode`. It sets `_hostmonitor_written`.
# The module `copy` would first write the text to a temporary file, both on the control node and on the host.
- name: Write {{ _hostmonitor_file.path | basename }} # noqa: risky-shell-pipe
  ansible.builtin.shell:
    cmd: |
      set -e
      encoded=$(cat)
      print_text() { echo "$encoded" | base64 -d; }
      path={{ _hostmonitor_file.path | quote }} owner={{ _hostmonitor_file.owner }} mode={{ _hostmonitor_file.mode }}
      print_text | cmp -s - "$path" && [ "$(stat -c '%U:%G 0%a' "$path")" = "$owner $mode" ] && exit
      echo changed
      {{ 'exit' if ansible_check_mode else '' }}
      new=$(mktemp "$path.XXXXXX")
      trap 'rm -f "$new"' EXIT
      print_text >"$new"
      chown "$owner" "$new"
      chmod "$mode" "$new"
      mv -T "$new" "$path"
    stdin: "{{ _hostmonitor_file_text | b64encode }}"
  no_log: true
  register: _hostmonitor_written
  changed_when: _hostmonitor_written.stdout | default('') | length > 0
  failed_when: false
  check_mode: false

- name: Check the writing of {{ _hostmonitor_file.path | basename }}
  ansible.builtin.assert:
    that: _hostmonitor_written.rc | default(1) == 0
    fail_msg: "{{ _hostmonitor_file.path }}: {{ _hostmonitor_written | hostmonitor_failure }}"
    quiet: true
