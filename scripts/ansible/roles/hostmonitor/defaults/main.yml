# On this machine: the .deb or .rpm that `npm run package` made.
hostmonitor_package: ""
# The path of the `consul` binary on this machine, or (without a slash) the package that installs
# it.
hostmonitor_consul: consul
# If no repository of the hosts has that package: the text of a .sources file of apt, or of a .repo file of dnf.
hostmonitor_repository: ""
# On this machine: certificates, gossip keys and tokens, created by the first run. Keep this file.
hostmonitor_keys: "{{ inventory_dir }}/hostmonitor.keys"
# For one run, by -e: takes the next step of replacing `keys`, `certificates` or `ca`.
hostmonitor_rotate: ""

# The interface of each network; a host may have its own. Those of kolla-ansible and openstack-ansible are found.
hostmonitor_management_interface: "{{ api_interface | default(network_interface) | default(management_bridge) | default('') }}"
hostmonitor_tenant_interface: >-
  {{ tunnel_interface | default(network_interface) | default(tunnel_bridge) | default(hostmonitor_bridges.tunnel)
  | default(hostmonitor_management_interface) }}
hostmonitor_storage_interface: "{{ hostmonitor_bridges.storage | default('') }}"

# On this machine: a clouds.yaml. The controllers get it, unless the next variable is set.
hostmonitor_clouds: ""
# An administrator's cloud in that file. It is used to create the controllers' credential and to add
# compute hosts to failover segments. It is not kept on any host.
hostmonitor_admin: ""
# The failover segment of compute hosts that are in none; a host may have its own.
hostmonitor_segment: hostmonitor
# Where Masakari is: the cloud that the controllers use, or { endpoint: URL, auth: none }.
hostmonitor_masakari: { cloud: monitor }
# observe: no host is powered off, and neither Masakari nor Nova is notified.
hostmonitor_mode: act
# The program that raises alarms, and its arguments: see consul.d/events/README.md.
hostmonitor_events: []
# Options of curl for the programs mail and webhook. The controllers get curl, and this as /etc/hostmonitor/events.curl.
hostmonitor_events_curl: ""
# Any other settings of hostmonitor.yaml.
hostmonitor_config: {}
# How many compute hosts are changed at once. If one fails, the play ends after that batch.
hostmonitor_batch: 20
# Recoveries are paused while the play runs. If the play fails, the pause expires after this time.
hostmonitor_pause: 30m
# false: go on even if `hostmonitor validate --online` already reports problems, or a failed host is
# not yet recovered.
hostmonitor_look_first: true
