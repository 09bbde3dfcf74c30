# Refuses unknown variables, which Ansible itself ignores.
- name: Find variables that the role does not know
  ansible.builtin.set_fact:
    _hostmonitor_unknown: "{{ q('ansible.builtin.varnames', '(?i)^host_?monitor[-_]') | difference(_hostmonitor_known) }}"

- name: Check that no variable is misspelt
  ansible.builtin.fail:
    msg: >-
      {{ item }}: unknown variable. Did you mean {{ lookup('ansible.builtin.pipe', _hostmonitor_nearest | map('quote') | join(' ')) }}?
      Nothing was changed. If the variable is your own, give it a name that does not begin with hostmonitor_.
  loop: "{{ ansible_play_hosts | map('extract', hostvars, '_hostmonitor_unknown') | flatten | unique | sort }}"
  vars:
    _hostmonitor_nearest:
      - "{{ ansible_playbook_python }}"
      - -c
      - import difflib, sys; print(*difflib.get_close_matches(sys.argv[1].lower(), sys.argv[2].split(), 1, 0))
      - "{{ item }}"
      - "{{ _hostmonitor_known | join(' ') }}"
  run_once: true

- name: Check that --skip-tags leaves the preflight checks in
  ansible.builtin.assert:
    that: "'preflight' not in ansible_skip_tags"
    fail_msg: The installation needs the results of the tag preflight. Remove it from --skip-tags.
    quiet: true
  run_once: true
