# Values that the tasks share. They are internal: operators set those in defaults/main.yml.
hostmonitor_interfaces:
  management: "{{ hostmonitor_management_interface }}"
  tenant: "{{ hostmonitor_tenant_interface }}"
  storage: "{{ hostmonitor_storage_interface }}"
# openstack-ansible's bridge for each network.
hostmonitor_bridges: >-
  {{ provider_networks | default([]) | map(attribute='network') | selectattr('ip_from_q', 'defined')
  | items2dict('ip_from_q', 'container_bridge') }}
hostmonitor_role: "{{ 'controller' if inventory_hostname in hostmonitor_controllers else 'compute' }}"
hostmonitor_settings: >-
  {{ lookup('ansible.builtin.template', 'hostmonitor.yaml.j2') | from_yaml | combine(hostmonitor_config, recursive=True) }}
# A place that apt and dnf neither search nor clean up.
hostmonitor_copy: "/var/cache/{{ hostmonitor_package | basename }}"
hostmonitor_first: "{{ hostmonitor_controllers | first }}"
# A directory in the first controller's memory, which exists while the play runs.
hostmonitor_work: /run/hostmonitor-install
hostmonitor_has_keystone: "{{ hostmonitor_masakari.auth | default('') != 'none' }}"
hostmonitor_vault_file: "{{ lookup('ansible.builtin.config', 'DEFAULT_VAULT_PASSWORD_FILE') or '' }}"
hostmonitor_has_fencing: "{{ hostmonitor_settings.fencing.mode | default('none') in ['verify', 'power-off', 'off'] }}"
# Sent to the first controller and deleted there afterwards: fencing.yaml and the matrix, the keys
# from this machine, and an operator's clouds.yaml. An empty matrix is sent as a comment, to tell it
# from none.
hostmonitor_input_files: |
  fencing.yaml:{{ hostmonitor_fencing_text | b64encode }}
  matrix.yaml:{{ (lookup('ansible.builtin.file', hostmonitor_matrix) or '#') | b64encode if hostmonitor_matrix else '' }}
  {{ lookup('ansible.builtin.file', hostmonitor_keys) if hostmonitor_keys is ansible.builtin.exists else '' }}
  ---
  {{ lookup('ansible.builtin.file', hostmonitor_clouds) if hostmonitor_clouds else '' }}
hostmonitor_script_prelude: |
  set -e
  trap 'cat >/dev/null' EXIT # with stdin unread, Ansible would lose the error message
  umask 077
  rm -rf {{ hostmonitor_work }}
  mkdir -p {{ hostmonitor_work }}/keys
  cd {{ hostmonitor_work }}
  cat >told
  for file in fencing.yaml matrix.yaml; do
    sed -n "1,2s/^$file://p" told | base64 -d >$file
    # Without one from the playbook, the operator's own file is used.
    [ -s $file ] || cp /etc/hostmonitor/$file . 2>/dev/null || rm $file
  done
  sed -i 1,2d told
  sed '/^---$/,$d' told >keys.txt
  base64 -d keys.txt >keys.tgz
  sed '0,/^---$/d' told >clouds.yaml
  rm told
  [ ! -s keys.tgz ] || tar -xzf keys.tgz -C keys
  grep -q . clouds.yaml || rm clouds.yaml
# Before anything is installed, `hostmonitor` runs the command of the unpacked package.
hostmonitor_preflight_script: |
  {{ hostmonitor_script_prelude }}
  trap 'rm -rf {{ hostmonitor_work }}' EXIT
  [ -e clouds.yaml ] || [ ! -e /etc/hostmonitor/clouds.yaml ] || cp /etc/hostmonitor/clouds.yaml .
  cat >hostmonitor.yaml <<'END'
  {{ hostmonitor_settings | combine({'masakari': {'cloud': hostmonitor_admin}} if hostmonitor_admin else {}) | to_nice_yaml }}
  END
  mkdir package
  if command -v dpkg >/dev/null; then
    dpkg -x {{ hostmonitor_copy }} package
  else
    rpm2cpio {{ hostmonitor_copy }} >package.cpio
    (cd package && cpio -id <../package.cpio)
  fi
  hostmonitor() { package/usr/lib/hostmonitor/bin/node package/usr/lib/hostmonitor/scripts/hostmonitor.js "$@"; }
# A function that prints a hash of each gossip key in these files: the key itself stays on its host.
hostmonitor_key_hashes: >-
  key_hashes() { sed -n 's/.*"encrypt": *"\([^"]*\)".*/\1/p' "$@" |
  while read -r key; do echo "$key" | sha256sum | cut -c 1-16; done; }
# Runs as the administrator, or else with the controllers' credential, which can only read.
hostmonitor_protect: |
  export OS_CLOUD={{ (hostmonitor_admin or hostmonitor_masakari.cloud) | quote }}
  [ ! -e clouds.yaml ] || export OS_CLIENT_CONFIG_FILE=clouds.yaml
  {% for segment, hosts in hostmonitor_compute_facts | groupby('hostmonitor_own_segment') %}
  hostmonitor protect --config hostmonitor.yaml {{ '--keys keys' if hostmonitor_admin }} --segment {{ segment | quote }} $dry_run \
    {{ hosts | map(attribute='hostmonitor_host') | join(' ') }} >&2
  {% endfor %}
hostmonitor_compute_facts: "{{ hostmonitor_computes | intersect(ansible_play_hosts) | map('extract', hostvars) }}"
hostmonitor_dead: >-
  {%- set status = hostmonitor_status.stdout | from_json -%}
  {%- set planned = status.protection | dict2items | selectattr('value')
  | selectattr('value.reason', 'in', ['leaving', 'maintenance', 'overdue']) | map(attribute='key') -%}
  {{ status.hosts | dict2items | selectattr('value.verdict', 'eq', 'recovery') | rejectattr('value.incident')
  | map(attribute='key') | difference(planned) }}
hostmonitor_gone: >-
  {%- set networks = (hostmonitor_status.stdout | from_json).networks.values() -%}
  {{ networks | sum(attribute='left', start=[]) | unique | difference(networks | sum(attribute='up', start=[]))
  | difference(networks | sum(attribute='down', start=[]))
  | difference(ansible_play_hosts_all | map('extract', hostvars, 'hostmonitor_host') | map('lower')) }}
# Findings that are expected before the agents are installed.
hostmonitor_bare_codes:
  [
    network-unreadable,
    hub-unreadable,
    agent-names-differ,
    session-refused,
    write-refused,
    bmc-unreadable,
  ]
# A removed host stays in its segment until an operator deletes it there. Nova may also have hosts
# that are not in the play.
hostmonitor_leftover_codes:
  [segment-host-unknown, segment-host-unseen, segment-host-server, host-unmonitored, nova-unlisted]
# In mode observe no host is protected, as intended.
hostmonitor_wanted_holds: "{{ ['mode'] if hostmonitor_settings.mode == 'observe' else [] }}"
hostmonitor_control_names: "{{ hostmonitor_controllers | map('extract', hostvars, 'hostmonitor_host') | join(' ') }}"
hostmonitor_compute_names: >-
  {{ hostmonitor_computes | intersect(ansible_play_hosts) | map('extract', hostvars, 'hostmonitor_host') | join(' ') }}
# Hosts whose agents were not installed, and why. A host that failed inside a block still counts as
# part of the play.
hostmonitor_failed_installs: >-
  {%- set comma = joiner('; ') -%}
  {%- for host in hostmonitor_expected if hostvars[host].hostmonitor_installed.rc | default(1) != 0 -%}
  {%- set result = hostvars[host].hostmonitor_installed | default({}) -%}
  {{ comma() }}{{ host }}: {{ result.stderr | default(result.msg) | default('the host is unreachable') }}
  {%- endfor -%}
