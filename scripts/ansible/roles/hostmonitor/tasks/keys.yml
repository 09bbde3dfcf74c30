# Creates or renews the cloud's keys and credential on the first controller.
- name: Read Consul's version
  ansible.builtin.command: consul version
  register: _hostmonitor_consul_version
  changed_when: false
  check_mode: false

# A host that failed inside a block still counts as part of the play, so the others would go on.
- name: Check that the packages are installed on every host
  ansible.builtin.assert:
    that: not _hostmonitor_lacking
    fail_msg: "The packages could not be installed on {{ _hostmonitor_lacking }}. See the failed task above."
    quiet: true
  vars:
    _hostmonitor_lacking: >-
      {%- set comma = joiner(', ') -%}
      {%- for host in ansible_play_hosts if hostvars[host]._hostmonitor_consul_version.rc | default(1) != 0 -%}
      {{ comma() }}{{ host }}
      {%- endfor -%}
  run_once: true

- name: Upload the keys, and create missing keys and OpenStack resources
  ansible.builtin.shell:
    cmd: |
      {{ _hostmonitor_script_prelude }}
      trap 'rm -f clouds.yaml' EXIT # it may contain an administrator's password
      cat >hostmonitor.yaml <<'END'
      {{ _hostmonitor_settings | to_nice_yaml }}
      END
      {% if hostmonitor_rotate and not ansible_check_mode %}
      hostmonitor rotate {{ hostmonitor_rotate | quote }} --keys keys --config hostmonitor.yaml \
        {{ '--yes' if hostmonitor_rotate_force | bool else '' }} >step
      sed {{ _hostmonitor_without_manual_step | quote }} step >&2
      {% endif %}
      {% if _hostmonitor_rabbitmq_plan.section is defined %}
      {{ 'rm -f keys/rabbitmq.password' if hostmonitor_rotate == 'keys' and not ansible_check_mode else '' }}
      [ -s keys/rabbitmq.password ] || printf %s $(od -An -v -N24 -tx1 /dev/urandom) >keys/rabbitmq.password
      {% endif %}
      {% if hostmonitor_admin %}
      {{ '' if ansible_check_mode else _hostmonitor_protect }}
      {% else %}
      [ ! -e clouds.yaml ] || cmp -s clouds.yaml keys/clouds.yaml || cp clouds.yaml keys
      {% endif %}
      [ -e /etc/hostmonitor/consul.token ] || touch /etc/hostmonitor/unfinished
      hostmonitor installer --role controller --keys keys --config hostmonitor.yaml any >/dev/null
      tar -czf keys.tgz --sort=name -C keys .
      base64 keys.tgz
    stdin: "{{ _hostmonitor_input_files }}"
  delegate_to: "{{ _hostmonitor_first }}"
  run_once: true
  no_log: true
  register: _hostmonitor_all_keys
  changed_when: _hostmonitor_all_keys.stderr | default('') is search(_hostmonitor_change_code)
  failed_when: false
  check_mode: false

- name: Check that the keys were created, and show the changes in OpenStack
  ansible.builtin.assert:
    that: _hostmonitor_all_keys.rc | default(1) == 0
    success_msg: "{{ _hostmonitor_all_keys.stderr_lines | default([]) }}"
    fail_msg: "{{ _hostmonitor_all_keys | hostmonitor_failure }}"
    quiet: "{{ not _hostmonitor_all_keys.stderr | default('') }}"
  run_once: true

- name: Save the keys if they have changed
  ansible.builtin.include_tasks: save-keys.yml
  when: _hostmonitor_all_keys.stdout not in _hostmonitor_input_files
  vars:
    _hostmonitor_to_keep: "{{ _hostmonitor_all_keys.stdout }}"
