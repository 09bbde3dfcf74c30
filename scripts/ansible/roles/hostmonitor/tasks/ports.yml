# Checks the ports early: the installer would find a conflict only after OpenStack was changed.
# Ports follow the order of the networks in hostmonitor.yaml, which the playbook sorts by name, so
# a cloud that was installed manually may use other ports.
- name: Find ports that are in use, or that would change unintentionally
  ansible.builtin.command:
    cmd: sh
    stdin: |
      # NETWORK ADDRESS PORT named|default
      check_port() {
        if systemctl -q is-active "consul@$1"; then
          gossip=$(cat /etc/consul.d/"$1"/*.json | sed -n 's/.*"serf_lan": \([0-9]*\).*/\1/p' | tail -n 1)
          [ "$4" = named ] || [ -z "$gossip" ] || [ "$gossip" = $(($3 + 1)) ] ||
            echo "the running agent of the $1 network would move to port $3, and lose its cluster." \
              "To keep its port, set: { agents: { networks: { $1: { port: $((gossip - 1)) } } } }"
          return
        fi
        for port in {{ '$3' if _hostmonitor_role == 'controller' else '' }} $(($3 + 1)); do
          ss -Hltn | grep -qF -e " $2:$port " -e " 0.0.0.0:$port " -e " *:$port " -e " [::]:$port " -e " 127.0.0.1:$port " || continue
          echo "another program listens on port $port, which the $1 network needs." \
            "Set a free port, for example: { agents: { networks: { $1: { port: $(($3 + 1000)) } } } }"
          return
        done
      }
      {% for name, port in _hostmonitor_rpc_ports.items() %}
      check_port {{ name | quote }} {{ _hostmonitor_addresses[name] | default('0.0.0.0') }} \
        {{ port }} {{ 'named' if _hostmonitor_settings.agents.networks[name].port | default(0) else 'default' }}
      {% endfor %}
  register: _hostmonitor_ports
  changed_when: false
  check_mode: false

- name: Check that the agents' ports are available
  ansible.builtin.assert:
    that: _hostmonitor_ports.stdout | length == 0
    fail_msg: "hostmonitor_config: {{ _hostmonitor_ports.stdout_lines | join('; ') }}"
    quiet: true
