# Detects a cloud that was installed manually. The playbook would overwrite its configuration, and
# give its agents keys that their clusters do not accept.
- name: Detect existing agents, and hash their gossip keys
  ansible.builtin.command:
    cmd: sh
    stdin: |
      config=/etc/hostmonitor/hostmonitor.yaml
      {
        grep -rls -e snapshot-network -e aggregate-hosts /etc/consul.d
        find {{ _hostmonitor_interfaces | map('regex_replace', '^', '/etc/consul.d/') | join(' ') }} -type f
        cmp -s $config /usr/lib/hostmonitor/hostmonitor.yaml || ls $config
      } 2>/dev/null | head -n 1 | grep . || exit 0
      {{ _hostmonitor_key_hashes }}
      key_hashes /etc/consul.d/*/local.json 2>/dev/null
  no_log: true # it prints checksums of keys
  register: _hostmonitor_found
  changed_when: false
  failed_when: false
  check_mode: false

- name: Check that the search for agents has run
  ansible.builtin.assert:
    that: _hostmonitor_found.rc | default(1) == 0
    fail_msg: "Cannot look for existing agents: {{ _hostmonitor_found | hostmonitor_failure }} Nothing was changed."
    quiet: true

- name: Hash the gossip keys of the keys file
  ansible.builtin.shell:
    cmd: |
      {{ _hostmonitor_preflight_script }}
      # Only the settings that the agents need. Others name files that a removal does not send, or
      # depend on such a setting. The default matrix then needs a network named storage.
      cat >hostmonitor.yaml <<'END'
      {{ _hostmonitor_settings | dict2items | selectattr('key', 'in', ['agents', 'hub', 'masakari', 'networks']) | items2dict
      | combine({} if 'storage' in _hostmonitor_settings.networks else {'networks': {'storage': {'same_as': 'management'} } }, recursive=True)
      | to_nice_yaml }}
      END
      rm -f keys/*/ca-key.pem # in this copy only, so that no certificate is renewed: Consul may be missing
      hostmonitor render --role compute --host any --certificates keys --config hostmonitor.yaml --out any >/dev/null
      {{ _hostmonitor_key_hashes }}
      key_hashes any/*/local.json
      [ ! -e keys/earlier-gossip ] || cat keys/earlier-gossip
    stdin: "{{ _hostmonitor_input_files }}"
  when: _hostmonitor_path.keys_file is ansible.builtin.exists
  delegate_to: "{{ _hostmonitor_first }}"
  run_once: true
  no_log: true
  register: _hostmonitor_own_keys
  changed_when: false
  failed_when: false
  check_mode: false

- name: Check that the keys file could be read
  ansible.builtin.assert:
    that: _hostmonitor_own_keys.rc | default(0) != _hostmonitor_not_started
    fail_msg: "Nothing was changed. {{ _hostmonitor_own_keys.stderr | default('') }}"
    quiet: true
  # A removal that finds no agents needs no keys.
  when: ansible_play_hosts | map('extract', hostvars, ['_hostmonitor_found', 'stdout']) | select | list | length > 0
  run_once: true

- name: Check that existing agents were installed with this keys file
  ansible.builtin.assert:
    that: not _hostmonitor_foreign_agents
    fail_msg: >-
      hostmonitor_keys: this cloud was installed manually, or with other keys than {{ _hostmonitor_path.keys_file }}:
      {{ _hostmonitor_foreign_agents }}. Nothing was changed. If this playbook installed the cloud, set hostmonitor_keys to
      the keys file of that run. Otherwise upgrade or uninstall it manually (docs/upgrade.md), or let the playbook take it over
      (docs/install-ansible.md).
      {{ _hostmonitor_own_keys.stderr | default('') }}
    quiet: true
  vars:
    _hostmonitor_foreign_agents: >-
      {%- set comma = joiner(', ') -%}
      {%- set own = _hostmonitor_own_keys.stdout_lines | default([]) -%}
      {%- for host in ansible_play_hosts -%}
      {%- set found = hostvars[host]._hostmonitor_found.stdout_lines -%}
      {%- if found and found | intersect(own) | length == 0 -%}
      {{ comma() }}{{ host }} has {{ found | first }}{%- endif -%}
      {%- endfor -%}
  run_once: true
