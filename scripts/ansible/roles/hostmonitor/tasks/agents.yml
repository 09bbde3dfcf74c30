# Builds each host's installer on the first controller, and runs the installers batch by batch.
- name: Render each host's configuration
  ansible.builtin.set_fact:
    # nova-facts.yml and rabbitmq-plan.yml read the comments.
    _hostmonitor_own_settings: |
      {{ _hostmonitor_settings | to_nice_yaml }}
      # found on the hosts: {{ _hostmonitor_nova_facts.notes | to_json(sort_keys=true) }}
      {% if _hostmonitor_rabbitmq_plan.cells is defined %}
      # found in transport_url: {{ _hostmonitor_rabbitmq_plan.cells | to_json(sort_keys=true) }}
      {% endif %}

# A single task generates all scripts, because in a delegated task `ansible_host` may still be the
# delegating host's. The braces make sh read the whole script first. Ansible reads no output before
# it has written all input, so the two could otherwise deadlock.
- name: Generate each host's installer script
  ansible.builtin.command:
    cmd: sh
    stdin: |
      {
      set -e
      umask 077
      cd {{ _hostmonitor_work }}
      {% for host in ansible_play_hosts %}
      cat >host.yaml <<'END'
      {{ hostvars[host]._hostmonitor_own_settings }}
      END
      hostmonitor installer --role {{ 'controller' if host in hostmonitor_controllers else 'compute' }} --keys keys \
        --config host.yaml {{ hostvars[host]._hostmonitor_host }} >installer
      echo {{ host }} $(base64 -w 0 installer)
      {% endfor %}
      }
  delegate_to: "{{ _hostmonitor_first }}"
  run_once: true
  no_log: true
  register: _hostmonitor_installers
  changed_when: false
  failed_when: false
  check_mode: false

- name: Check that the installer scripts were generated
  ansible.builtin.assert:
    that: _hostmonitor_installers.rc | default(1) == 0
    fail_msg: "{{ _hostmonitor_installers | hostmonitor_failure }}"
    quiet: true
  run_once: true

- name: Pause recoveries if an installer will change anything
  when: _hostmonitor_before.rc == 0 and _hostmonitor_paused is not defined and not ansible_check_mode
  block:
    # A host that has failed by now ends the run here, so that no pause delays its recovery.
    - name: Ask the installers what they would change
      ansible.builtin.import_tasks: install.yml
      vars:
        _hostmonitor_is_preview: true
        _hostmonitor_expected: "{{ ansible_play_hosts_all }}"
    - name: Note whether any installer has work to do
      ansible.builtin.set_fact:
        _hostmonitor_changes_agents: >-
          {{ ansible_play_hosts_all | map('extract', hostvars, ['_hostmonitor_installed', 'stdout']) | select | list | length > 0 }}
      run_once: true
    - name: Check once more that no recovery is due
      ansible.builtin.import_tasks: status.yml
      when: _hostmonitor_changes_agents | bool
    - name: Pause recoveries before the agents change
      ansible.builtin.import_tasks: pause.yml
      when: _hostmonitor_changes_agents | bool

- name: Install the controllers' Consul agents, one host at a time
  ansible.builtin.include_tasks: install.yml
  when: _hostmonitor_role == 'controller' and _hostmonitor_changes_agents | default(true) | bool
  vars:
    _hostmonitor_expected: "{{ hostmonitor_controllers }}"

# With the same package and files, this only restores what is missing, which needs no pause.
- name: Create the Consul ACL policies and tokens
  ansible.builtin.shell:
    cmd: |
      set -e
      cd {{ _hostmonitor_work }}
      hostmonitor tokens --role controller --keys keys {{ _hostmonitor_control_names }}
      hostmonitor tokens --role compute --keys keys {{ _hostmonitor_compute_names }}
  delegate_to: "{{ _hostmonitor_first }}"
  run_once: true
  register: _hostmonitor_tokens
  # A new cluster of Consul 1.8 enables its ACLs only once all servers have gossiped that they support them.
  until: "'legacy mode' not in _hostmonitor_tokens.stderr | default('')"
  retries: 3
  changed_when: _hostmonitor_tokens.stdout | trim | length > 0

# "hostmonitor" occurs in the output only if a token for the service or for a controller was set up.
- name: Reload the controllers' agents, so that they use their new tokens
  ansible.builtin.systemd_service:
    name: "consul@{{ item }}"
    state: reloaded
  loop: "{{ _hostmonitor_settings.agents.networks.keys() }}"
  when: _hostmonitor_role == 'controller' and 'hostmonitor' in _hostmonitor_tokens.stdout

- name: Install the compute hosts' Consul agents, in batches
  ansible.builtin.include_tasks: install.yml
  when: inventory_hostname in _hostmonitor_expected and _hostmonitor_changes_agents | default(true) | bool
  loop: "{{ ansible_play_hosts_all | difference(hostmonitor_controllers) | batch(hostmonitor_batch | int) }}"
  loop_control:
    loop_var: _hostmonitor_expected
