# Detects a cloud that was installed by hand. The play would overwrite its configuration, and give
# its agents keys that their clusters do not accept.
- name: Look for an installation, and for its gossip keys
  ansible.builtin.command:
    cmd: sh
    stdin: |
      config=/etc/hostmonitor/hostmonitor.yaml
      {
        grep -rls -e snapshot-network -e aggregate-hosts /etc/consul.d
        find {{ hostmonitor_interfaces | map('regex_replace', '^', '/etc/consul.d/') | join(' ') }} -type f
        cmp -s $config /usr/lib/hostmonitor/hostmonitor.yaml || ls $config
      } 2>/dev/null | head -n 1 | grep . || exit 0
      {{ hostmonitor_key_hashes }}
      key_hashes /etc/consul.d/*/local.json 2>/dev/null
  register: hostmonitor_found
  changed_when: false
  check_mode: false

- name: Learn the gossip keys of this play
  ansible.builtin.shell:
    cmd: |
      {{ hostmonitor_preflight_script }}
      rm -f keys/*/ca-key.pem # in this copy only, so that no certificate is renewed: Consul may be missing
      hostmonitor render --role compute --host any --certificates keys --config hostmonitor.yaml --out any >/dev/null
      {{ hostmonitor_key_hashes }}
      key_hashes any/*/local.json
      [ ! -e keys/earlier-gossip ] || cat keys/earlier-gossip
    stdin: "{{ hostmonitor_input_files }}"
  when: hostmonitor_keys is ansible.builtin.exists
  delegate_to: "{{ hostmonitor_first }}"
  run_once: true
  no_log: true
  register: hostmonitor_own_keys
  changed_when: false
  failed_when: false
  check_mode: false

- name: Go on only if each host with an installation has a key of this play
  ansible.builtin.assert:
    that: not hostmonitor_foreign_agents
    fail_msg: >-
      hostmonitor_keys: this cloud was installed by hand, or with other keys than {{ hostmonitor_keys }}:
      {{ hostmonitor_foreign_agents }}. Nothing was changed. If this play installed it, name the keys of that run in
      hostmonitor_keys. If not, upgrade it by hand ("Upgrade" in consul.d/README.md), or hand it over to the play
      ("A cloud that was installed by hand" in scripts/ansible/README.md).
      {{ hostmonitor_own_keys.stderr | default('') }}
    quiet: true
  vars:
    hostmonitor_foreign_agents: >-
      {%- set comma = joiner(', ') -%}
      {%- set own = hostmonitor_own_keys.stdout_lines | default([]) -%}
      {%- for host in ansible_play_hosts -%}
      {%- set found = hostvars[host].hostmonitor_found.stdout_lines -%}
      {%- if found and found | intersect(own) | length == 0 -%}
      {{ comma() }}{{ host }} has {{ found | first }}{%- endif -%}
      {%- endfor -%}
  run_once: true
