# Unpacks the package and validates the variables with it. Nothing is installed yet.
- name: Validate the configuration, and test access to OpenStack
  ansible.builtin.shell:
    cmd: |
      {{ _hostmonitor_preflight_script }}
      # On a first run the token file does not exist yet.
      [ -e /etc/hostmonitor/consul.token ] || sed -i /token_file/d hostmonitor.yaml
      # Critical findings are redirected to stdout. Some are expected on a first run, when no Consul
      # agent is running yet.
      hostmonitor validate --online --config hostmonitor.yaml 2>&1 >/dev/null || { code=$?; [ $code = 69 ] || exit $code; }
      echo valid
      {% if _hostmonitor_has_keystone %}
      dry_run=--dry-run
      {{ _hostmonitor_protect }}
      {% endif %}
    stdin: "{{ _hostmonitor_input_files }}"
  delegate_to: "{{ _hostmonitor_first }}"
  run_once: true
  no_log: true
  register: _hostmonitor_preflight
  changed_when: false
  failed_when: false
  check_mode: false

- name: Check that the configuration is valid
  ansible.builtin.assert:
    that: "'valid' in _hostmonitor_preflight.stdout_lines | default([])"
    fail_msg: >-
      {{ _hostmonitor_clouds_label ~ ' does not give a valid cloud ' ~ _hostmonitor_cloud_name ~ '.' if _hostmonitor_is_cloud_invalid
      else 'hostmonitor_config, or another variable, gives an invalid hostmonitor.yaml, fencing.yaml or matrix.'
      if _hostmonitor_preflight.rc | default(1) in _hostmonitor_invalid_input else 'The configuration could not be checked.' }}
      Nothing of hostmonitor was installed.
      {{ _hostmonitor_preflight.stdout | default('') | replace(_hostmonitor_clouds_copy, _hostmonitor_path.clouds or '/etc/hostmonitor/clouds.yaml') }}
      {{ _hostmonitor_preflight | hostmonitor_failure }}
    quiet: true
  vars:
    _hostmonitor_invalid_input: [65, 78] # the exit codes of `hostmonitor validate`
    _hostmonitor_clouds_copy: "{{ _hostmonitor_work }}/clouds.yaml"
    _hostmonitor_is_cloud_invalid: >-
      {{ _hostmonitor_path.clouds | length > 0 and _hostmonitor_preflight.rc | default(1) in _hostmonitor_invalid_input
      and _hostmonitor_clouds_copy in _hostmonitor_preflight.stdout }}
  run_once: true

- name: Check that each BMC is that of its host
  ansible.builtin.import_tasks: bmc-identities.yml
  when: _hostmonitor_has_fencing | bool

- name: Check that the cloud was not installed manually or with other keys
  ansible.builtin.import_tasks: manual-install.yml

- name: Check the ports
  ansible.builtin.import_tasks: ports.yml

- name: Compute the checksum of the Consul binary
  ansible.builtin.set_fact:
    _hostmonitor_consul_sum: "{{ lookup('ansible.builtin.pipe', _hostmonitor_sum_command | map('quote') | join(' ')) }}"
  vars:
    _hostmonitor_sum_command:
      - "{{ ansible_playbook_python }}"
      - -c
      - import hashlib, sys; print(hashlib.sha1(open(sys.argv[1], "rb").read()).hexdigest())
      - "{{ _hostmonitor_path.consul }}"
  when: "'/' in hostmonitor_consul"
  run_once: true

# Replacing that binary would upgrade or downgrade the other Consul at its next start, unplanned.
- name: Check that the binary of another Consul agent would not be replaced
  ansible.builtin.command:
    cmd: sh
    stdin: |
      for process in /proc/[0-9]*; do
        [ $process/exe -ef /usr/bin/consul ] || continue
        grep -qzx agent $process/cmdline && ! grep -q consul@ $process/cgroup || continue
        sha1sum /usr/bin/consul | grep -q ^{{ _hostmonitor_consul_sum }} && break
        echo 'hostmonitor_consul: another Consul agent on this host runs /usr/bin/consul, which differs from this binary.' \
          'Replacing it would change the version of that agent. Set the variable to a copy of the installed binary.' >&2
        exit 1
      done
  when: "'/' in hostmonitor_consul"
  changed_when: false
  check_mode: false

- name: Check that Masakari would accept notifications
  ansible.builtin.assert:
    that: _hostmonitor_complaints | length == 0
    fail_msg: "{{ _hostmonitor_by }}: {{ _hostmonitor_complaints | join(' ') }}"
    quiet: true
  vars:
    _hostmonitor_by: >-
      {{ 'hostmonitor_admin' if hostmonitor_admin else 'hostmonitor_clouds' if hostmonitor_clouds else 'hostmonitor_masakari' }}
    # A line ends with its [code].
    _hostmonitor_complaints: >-
      {{ _hostmonitor_preflight.stdout_lines | map('regex_replace', '^hostmonitor: ', '')
      | reject('search', ' .(' ~ _hostmonitor_bare_codes | join('|') ~ ')]$')
      | reject('eq', 'valid') }}
  when: hostmonitor_look_first | bool
  run_once: true

- name: Check that the missing OpenStack resources can be created
  ansible.builtin.assert:
    that: _hostmonitor_preflight.rc == 0
    fail_msg: "Check hostmonitor_admin, or hostmonitor_name of a compute host: {{ _hostmonitor_preflight.stderr }}"
    success_msg: "{{ _hostmonitor_preflight.stderr_lines }}"
    quiet: "{{ not ansible_check_mode }}"
  run_once: true

# The summary came before Keystone's catalog was read.
- name: Compare Cinder's service_type with the catalog
  ansible.builtin.debug:
    msg: "{{ _hostmonitor_wrong_types }}"
  vars:
    _hostmonitor_wrong_types: "{{ _hostmonitor_warnings | select('match', 'WARNING: service_type .*/cinder') | list }}"
  when: _hostmonitor_wrong_types | length > 0
  run_once: true
