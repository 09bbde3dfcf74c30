# Builds each host's installer on the first controller, and runs the installers batch by batch.
- name: Render each host's configuration
  ansible.builtin.set_fact:
    hostmonitor_own_settings: "{{ hostmonitor_settings | to_nice_yaml }}"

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
      cd {{ hostmonitor_work }}
      {% for host in ansible_play_hosts %}
      cat >host.yaml <<'END'
      {{ hostvars[host].hostmonitor_own_settings }}
      END
      hostmonitor installer --role {{ 'controller' if host in hostmonitor_controllers else 'compute' }} --keys keys \
        --config host.yaml {{ hostvars[host].hostmonitor_host }} >installer
      echo {{ host }} $(base64 -w 0 installer)
      {% endfor %}
      }
  delegate_to: "{{ hostmonitor_first }}"
  run_once: true
  no_log: true
  register: hostmonitor_installers
  changed_when: false
  failed_when: false
  check_mode: false

- name: Check that the installer scripts were generated
  ansible.builtin.assert:
    that: hostmonitor_installers.rc == 0
    fail_msg: "{{ hostmonitor_installers.stderr | default(hostmonitor_installers.msg) }}"
    quiet: true
  run_once: true

- name: Install the controllers' Consul agents, one host at a time
  ansible.builtin.include_tasks: install.yml
  when: hostmonitor_role == 'controller'
  vars:
    hostmonitor_expected: "{{ hostmonitor_controllers }}"

- name: Create the Consul ACL policies and tokens
  ansible.builtin.shell:
    cmd: |
      set -e
      cd {{ hostmonitor_work }}
      hostmonitor tokens --role controller --keys keys {{ hostmonitor_control_names }}
      hostmonitor tokens --role compute --keys keys {{ hostmonitor_compute_names }}
  delegate_to: "{{ hostmonitor_first }}"
  run_once: true
  register: hostmonitor_tokens
  changed_when: hostmonitor_tokens.stdout | trim | length > 0

# "hostmonitor" occurs in the output only if a token for the service or for a controller was set up.
- name: Reload the controllers' agents, so that they use their new tokens
  ansible.builtin.systemd_service:
    name: "consul@{{ item }}"
    state: reloaded
  loop: "{{ hostmonitor_settings.agents.networks.keys() }}"
  when: hostmonitor_role == 'controller' and 'hostmonitor' in hostmonitor_tokens.stdout

- name: Install the compute hosts' Consul agents, in batches
  ansible.builtin.include_tasks: install.yml
  when: inventory_hostname in hostmonitor_expected
  loop: "{{ ansible_play_hosts_all | difference(hostmonitor_controllers) | batch(hostmonitor_batch | int) }}"
  loop_control:
    loop_var: hostmonitor_expected
