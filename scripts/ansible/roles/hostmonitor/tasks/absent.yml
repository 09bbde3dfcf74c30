# Removes hostmonitor, its Consul agents and its credential. The controllers stop first: otherwise they
# would take the compute hosts' stopped agents for failures.
- name: Confirm and remove
  tags: install
  any_errors_fatal: true
  block:
    - name: Check that the agents belong to this keys file
      ansible.builtin.import_tasks: manual-install.yml

    - name: List what would be removed
      ansible.builtin.command:
        cmd: sh
        stdin: "{{ lookup('ansible.builtin.template', 'remove.sh.j2') }}"
      environment:
        CHECK: "yes"
      register: _hostmonitor_removals
      changed_when: ansible_check_mode and _hostmonitor_removals.stdout | length > 0
      check_mode: false

    # The agents may have stopped already. The management token is in the agent's own file.
    - name: Read the status, and the KV keys of other programs
      ansible.builtin.command:
        cmd: sh
        stdin: |
          timeout 60 hostmonitor status 2>/dev/null </dev/null
          for file in /etc/consul.d/*/local.json; do
            network=$(basename "$(dirname "$file")")
            CONSUL_HTTP_TOKEN=$(sed -n 's/.*"\(master\|initial_management\)": "\(.*\)".*/\2/p' "$file" 2>/dev/null) \
              timeout 10 consul kv get -http-addr "unix:///run/consul/$network.sock" -keys '' 2>/dev/null </dev/null |
              grep -vxF {{ (_hostmonitor_settings.kv_prefix | default('hostmonitor') | split('/') | first ~ '/') | quote }} |
              sed "s/^/WARNING: This KV key of the $network cluster is not hostmonitor's, and is deleted too: /"
          done
      when: hostvars[_hostmonitor_first]._hostmonitor_found.stdout | length > 0
      delegate_to: "{{ _hostmonitor_first }}"
      run_once: true
      register: _hostmonitor_last_status
      changed_when: false
      check_mode: false

    - name: Show the status, and what would be removed
      ansible.builtin.debug:
        msg: "{{ _hostmonitor_last_status.stdout_lines | default([]) + _hostmonitor_lines.splitlines() }}"
      vars:
        _hostmonitor_lines: |
          {% for list, hosts in ansible_play_hosts | map('extract', hostvars) | groupby('_hostmonitor_removals.stdout') %}
          On {{ hosts | map(attribute='inventory_hostname') | join(', ') }}: {{ list.splitlines() | join(', ') or 'nothing' }}
          {% endfor %}
      run_once: true

    - name: Check that no host is blocked in Ceph
      ansible.builtin.import_tasks: blocks.yml

    - name: Ask before the KV store is deleted
      ansible.builtin.pause:
        prompt: >-
          This deletes Consul's KV store, with all incidents, pauses and maintenances. No failed host is evacuated
          afterwards, and hosts that are out of service stay so. Type yes to continue
      when: _hostmonitor_must_ask | bool
      run_once: true
      register: _hostmonitor_answer

    - name: Check the answer
      ansible.builtin.assert:
        that: _hostmonitor_answer.user_input | default('') | trim | lower == 'yes'
        fail_msg: >-
          Nothing was removed, because deleting the KV store was not confirmed. To confirm it without a terminal, add:
          -e hostmonitor_delete_kv=true
        quiet: true
      when: _hostmonitor_must_ask | bool
      run_once: true

    - name: Stop the controllers' handlers and checks
      ansible.builtin.command:
        cmd: sh -e
        stdin: |
          for network in {{ _hostmonitor_networks }}; do
            [ -e "/etc/consul.d/$network/hostmonitor.json" ] || continue
            rm "/etc/consul.d/$network/hostmonitor.json"
            ! systemctl -q is-active "consul@$network" || systemctl reload "consul@$network"
            echo "$network"
          done
      when: _hostmonitor_role == 'controller'
      register: _hostmonitor_stopped
      changed_when: _hostmonitor_stopped.stdout | length > 0

    - name: Delete the application credential
      ansible.builtin.shell:
        cmd: |
          {{ _hostmonitor_preflight_script }}
          OS_CLOUD={{ hostmonitor_admin | quote }} OS_CLIENT_CONFIG_FILE=clouds.yaml hostmonitor protect --revoke --keys keys
        stdin: "{{ _hostmonitor_input_files }}"
      when: hostmonitor_admin | default('', true) | length > 0 and _hostmonitor_path.keys_file is ansible.builtin.exists
      delegate_to: "{{ _hostmonitor_first }}"
      run_once: true
      no_log: true
      register: _hostmonitor_revoked
      changed_when: _hostmonitor_revoked.stdout | default('') is search(_hostmonitor_change_code)
      failed_when: false

    # The user is deleted only where it has the password of these keys, so never that of another cloud.
    - name: Delete the user in RabbitMQ
      ansible.builtin.import_tasks: rabbitmqctl.yml
      vars:
        _hostmonitor_rabbitmq_request: { action: delete }
        _hostmonitor_rabbitmq_targets: >-
          {{ _hostmonitor_rabbitmq_nodes if _hostmonitor_manages_rabbitmq | bool and _hostmonitor_rabbitmq_password | length > 0 else [] }}

    - name: Remove the agents and the files, from the controllers first
      ansible.builtin.command:
        cmd: sh
        stdin: "{{ lookup('ansible.builtin.template', 'remove.sh.j2') }}"
      when: _hostmonitor_role == 'controller'
      register: _hostmonitor_removed
      changed_when: _hostmonitor_removed.stdout | length > 0

    - name: Remove the agents and the files from the compute hosts
      ansible.builtin.command:
        cmd: sh
        stdin: "{{ lookup('ansible.builtin.template', 'remove.sh.j2') }}"
      when: _hostmonitor_role == 'compute'
      register: _hostmonitor_removed
      changed_when: _hostmonitor_removed.stdout | length > 0

    - name: Show what remains, and fail if the credential or the user in RabbitMQ could not be deleted
      ansible.builtin.debug:
        msg: "{{ _hostmonitor_lines.splitlines() }}"
      vars:
        _hostmonitor_errors: "{{ _hostmonitor_rabbitmq_outcomes | hostmonitor_rabbitmq_errors }}"
        # One node that answers is enough for its cluster.
        _hostmonitor_keeps_user: "{{ _hostmonitor_errors | length > 0 and _hostmonitor_rabbitmq_outcomes | rejectattr('error') | list | length == 0 }}"
        _hostmonitor_lines: |
          hostmonitor is removed. Masakari's failover segments are unchanged.
          {% if _hostmonitor_errors %}
          The user in RabbitMQ {{ 'was not deleted' if _hostmonitor_keeps_user | bool else 'remains in any cluster of which no node has answered' }}.
          {{ _hostmonitor_errors }}
          Run the playbook again, or delete it with: rabbitmqctl delete_user {{ _hostmonitor_rabbitmq_username }}
          {% endif %}
          {% if _hostmonitor_has_block | bool %}
          The package ceph-common stays on the controllers, because removing it can delete /etc/ceph.
          {% endif %}
          {% if _hostmonitor_revoked.rc | default(0) != 0 %}
          The application credential was not deleted: {{ _hostmonitor_revoked | hostmonitor_failure }}
          Run the playbook again, or delete it with: openstack application credential delete NAME
          {% elif _hostmonitor_left_out %}
          Not removed from {{ _hostmonitor_left_out | join(', ') }}. Run the playbook again when they are reachable.
          {% elif _hostmonitor_path.keys_file is ansible.builtin.exists and not _hostmonitor_errors %}
          You can now delete {{ _hostmonitor_path.keys_file }}.
          {% endif %}
      failed_when: _hostmonitor_revoked.rc | default(0) != 0 or _hostmonitor_keeps_user | bool
      when: not ansible_check_mode
      run_once: true
