# /etc/hostmonitor/hostmonitor.yaml: the same on every controller. `hostmonitor validate` checks it.

# How to reach this host's agent on each network, in the order of the matrix.
networks:
  management: { http_addr: "unix:///run/consul/management.sock" }
  tenant: { http_addr: "unix:///run/consul/tenant.sock" }
  storage: { http_addr: "unix:///run/consul/storage.sock" }
  # Two networks that share one cable can share one cluster:
  # storage: { same_as: management }
# Where Masakari is: a cloud of clouds.yaml.
masakari: { cloud: monitor }

# act, the default: hosts are recovered. observe: no host is powered off, and neither Masakari nor
# Nova is notified.
mode: observe

# When a host is dead. By default that is when its storage is down. A matrix of your own has the format of
# masakari-monitors. A combination without a row means no action:
#   sequence: [management, tenant, storage]
#   matrix:
#     - { health: [up, up, down], action: [recovery] }
#     - { health: [down, down, down], action: [recovery] }
# matrix_file: matrix.yaml

# The grace period: a host must be unreachable for this long before it is recovered. A host that is
# still up on any network waits four times as long. Without this line and with fencing.mode: off, an
# unreachable host waits only 11 s, and the controllers' agents are installed with faster gossip.
# confirm: 15s

# Hosts that fail at the same time look like a network failure, and are not recovered. at_once: how
# many may fail together and still be recovered. per_hour: how many may be recovered within an hour.
# storm: { at_once: 1, per_hour: 2 }

# off: a failed host is powered off, and proven off, before Masakari is notified. Its BMC must
# report off in `readings` consecutive readings, each within `timeout`. verify: the same proof, but
# hostmonitor does not switch the power off. Both need fencing.yaml.
# fencing: { mode: none, file: fencing.yaml, readings: 3, timeout: 10s, force_down: true }

# Where VMs that boot from an image have their disks. shared: on Ceph or NFS. local: on their host,
# so a recovery rebuilds such a VM from its image, and its data is lost. ask: local, and a failed
# host with such a VM waits for hostmonitor recover. Without this line hosts are recovered
# regardless of their disks.
# vm_disks: shared

# For the capacity forecast: repeat these settings if you have changed them in masakari.conf. See
# ROOM.md.
# room: { evacuate_all_instances: true, ignore_instances_in_error_state: false }

# auto: a host that was recovered gets VMs again once it has been back for ten minutes. manual: by hostmonitor return.
# return_to_service: manual

# Which hosts are monitored. Controllers are not, unless servers is true.
# hosts: { include: ["*"], exclude: [], servers: false }

# Whether controllers probe a failed host's gossip port. Set false if a firewall would answer in the
# host's place.
# agent_probe: true

# The network whose Consul KV stores hostmonitor's state (by default the first), and the prefix of
# its keys.
# hub: management
# kv_prefix: hostmonitor

# Where the checks keep Keystone's token, and the forecast.
# cache_dir: /var/cache/hostmonitor

# Where the checks leave metrics for node_exporter's textfile collector: see monitoring/README.md.
# metrics_dir: /var/lib/prometheus/node-exporter

# The program that raises alarms. It gets each event as JSON on stdin. See events/README.md.
# events: { run: [/usr/lib/hostmonitor/events/webhook, /etc/hostmonitor/events.curl] }

# The Consul agents: `hostmonitor render` writes their files from this, and the check warns before a
# certificate expires.
agents:
  tls: true
  # consul: 1.14.11
  # networks:
  #   management: { interface: br-mgmt, join: [10.0.0.11, 10.0.0.12, 10.0.0.13] }
