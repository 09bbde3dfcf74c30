# /etc/hostmonitor/hostmonitor.yaml: the same on every controller. `hostmonitor validate` checks it.

# How to reach this host's agent of each network, in the matrix' order.
networks:
  management: { http_addr: "unix:///run/consul/management.sock" }
  tenant: { http_addr: "unix:///run/consul/tenant.sock" }
  storage: { http_addr: "unix:///run/consul/storage.sock" }
  # If two networks are one cable, they are one cluster:
  # storage: { same_as: management }
# Where Masakari is: a cloud of clouds.yaml.
masakari: { cloud: monitor }

# act, the default: hosts are recovered. observe: nobody is powered off, and neither Masakari nor Nova is told.
mode: observe

# When a host is dead. By default that is when its storage is down. A matrix of your own has the format of
# masakari-monitors. A combination without a row means no action:
#   sequence: [management, tenant, storage]
#   matrix:
#     - { health: [up, up, down], action: [recovery] }
#     - { health: [down, down, down], action: [recovery] }
# matrix_file: matrix.yaml

# A host has to be silent for this long before it is recovered. A host that is still up on any network waits four times
# as long. Without this line, a silent host waits only 11 s where it is powered off first (fencing.mode: off),
# and the controllers' agents are then installed with faster gossip.
# confirm: 15s

# Hosts that fall together are taken for a broken network, and are not recovered. at_once: how many may fall together
# all the same. per_hour: how many may be reported within an hour.
# storm: { at_once: 1, per_hour: 2 }

# off: a dead host is powered off, and proven off, before Masakari is told: so many readings of its BMC in a row must say
# off, and each may take as long as timeout. verify: the same, but somebody else powers it off. Needs fencing.yaml.
# fencing: { mode: none, file: fencing.yaml, readings: 3, timeout: 10s, force_down: true }

# Where the disks of VMs lie that boot from an image. shared: on Ceph or NFS. local: on their host, so a recovery rebuilds
# such a VM from its image, and what it had written is lost. ask: local, and a dead host with such a VM waits for
# hostmonitor recover. Without this line hosts are recovered, whatever becomes of the disks.
# vm_disks: shared

# For the forecast of whether a dead host's VMs would find room: repeat what you have changed in masakari.conf. See ROOM.md.
# room: { evacuate_all_instances: true, ignore_instances_in_error_state: false }

# auto: a host that was recovered gets VMs again once it has been back for ten minutes. manual: by hostmonitor return.
# return_to_service: manual

# Which hosts are monitored. Controllers are not, unless servers is true.
# hosts: { include: ["*"], exclude: [], servers: false }

# Whether controllers knock at a dead host's gossip port. Say false where a firewall would answer for it.
# agent_probe: true

# The network whose Consul keeps what hostmonitor knows, and below which key. By default it is the first one.
# hub: management
# kv_prefix: hostmonitor

# Where the checks keep Keystone's token, and the forecast.
# cache_dir: /var/cache/hostmonitor

# Where the checks leave metrics for node_exporter's textfile collector: see monitoring/README.md.
# metrics_dir: /var/lib/prometheus/node-exporter

# What wakes somebody: a program that gets each event as JSON on stdin. See events/README.md.
# events: { run: [/usr/lib/hostmonitor/events/webhook, /etc/hostmonitor/events.curl] }

# The agents themselves: `hostmonitor render` writes their files by this, and the check warns before a certificate ends.
agents:
  tls: true
  # consul: 1.14.11
  # networks:
  #   management: { interface: br-mgmt, join: [10.0.0.11, 10.0.0.12, 10.0.0.13] }
