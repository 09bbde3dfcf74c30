# /etc/hostmonitor/hostmonitor.yaml. Keep it the same on all controllers, and check it with
# `hostmonitor validate`. This example has the common settings. All of them are described in
# /usr/share/doc/hostmonitor/docs/reference/settings.md.

# The monitored networks, and the address of this controller's Consul agent on each.
networks:
  management: { http_addr: "unix:///run/consul/management.sock" }
  tenant: { http_addr: "unix:///run/consul/tenant.sock" }
  storage: { http_addr: "unix:///run/consul/storage.sock" }
  # A network that shares its physical link with another needs no Consul cluster of its own:
  # storage: { same_as: management }
# The entry in clouds.yaml that has the credentials for Keystone and Masakari.
masakari: { cloud: monitor }

# observe: hostmonitor only shows what it would do. No host is powered off, and neither Masakari nor
# Nova is notified. act, the default: failed hosts are evacuated.
mode: observe

# The matrix defines when a host has failed. By default, that is when it is down on the storage
# network. A custom matrix has the format of masakari-monitors. A combination without a row causes
# no action. See docs/recommended.md#decision-matrix.
#   sequence: [management, tenant, storage]
#   matrix:
#     - { health: [up, up, down], action: [recovery] }
#     - { health: [down, down, down], action: [recovery] }
# matrix_file: matrix.yaml

# Three choices are yours. Until you make them, a host that the matrix calls failed is held, and you
# get an alert. With the first two lines as they stand here, the matrix alone leads to the notification.
#
# 1. How hostmonitor knows that a failed host's VMs have stopped. See docs/fencing.md.
# verify, the default: it waits until the BMC in fencing.yaml, or you, confirm that the host is off.
# power-off: it first powers the host off through that BMC.
# none: it does not wait. You accept that two copies of a VM can write to one disk.
# fencing: { mode: none }
#
# 2. What becomes of disks that are not volumes. See docs/storage.md.
# ask, the default: a failed host with such a disk is held until you run `hostmonitor recover`.
# shared: all hosts keep them in one Ceph pool or NFS export, so an evacuation keeps them.
# local: they are on their host. You accept that an evacuation erases them.
# vm_disks: shared
#
# 3. Who deletes a dead host's queue in RabbitMQ, from which that host could start a VM that runs
# elsewhere. See docs/openstack-settings.md#rabbitmq. `fencing: { mode: none }` waives this choice.
# By default, a failed host with a stopped or busy VM is held until you run `hostmonitor recover`.
# A url: hostmonitor deletes the queue through RabbitMQ's management API.
# `rabbitmq: none`: nobody does. You accept that a VM can run twice.
# rabbitmq: { url: "http://10.0.0.10:15672" }

# The grace period before a failed host is reported. By default, a host that is down on all networks
# waits 45 s, and one that is still up on some network 60 s. If you set confirm, they wait confirm
# and four times confirm. Read docs/recommended.md#tuning before you shorten it.
# confirm: 15s
# grace_period sets only the wait of a host that is down on all networks.
# grace_period: 45s

# Several hosts that fail at the same time look like a switch failure, and are not evacuated.
# at_once: how many hosts may fail together and still be evacuated.
# per_hour: how many hosts may be evacuated within an hour. With fencing.mode: verify, a host
# whose BMC says "off" does not count.
# storm: { at_once: 1, per_hour: 2 }

# For the checklist: what you have seen in nova-api's nova.conf. See docs/checklist.md.
# nova: { service_down_time: 60s }

# For the capacity forecast: repeat these settings if you have changed them in masakari.conf. See
# docs/capacity.md.
# room: { evacuate_all_instances: true, ignore_instances_in_error_state: false }

# Who starts the VMs of a host that has crashed, and is back without an evacuation. manual: you run
# `hostmonitor restart-vms`. auto: hostmonitor starts them. Its credential must then be allowed every
# action on every VM: see docs/openstack-settings.md#give-the-credential-a-further-right.
# start_vms: manual

# Who evacuates the VMs that Masakari has given up. manual: you run `hostmonitor restart-vms`. auto:
# hostmonitor does, which needs fencing, and the same credential as start_vms. With vm_disks: ask, it
# also moves the VMs on volumes off a host that has local disks, and erases none.
# evacuate_vms: manual

# How an evacuated host gets VMs again. manual: you run `hostmonitor return`. auto: hostmonitor does
# that once the host has been back for ten minutes.
# return_to_service: manual

# The hosts that are monitored. Set servers to true if controllers are also compute hosts.
# hosts: { include: ["*"], exclude: [], servers: false }

# Whether controllers send a TCP probe to a failed host's gossip port. Set it to false if a firewall
# would answer in the host's place.
# agent_probe: true

# Whether controllers ping the hosts with fping, to find links that are up but lose packets. That
# never causes an evacuation. See docs/links.md.
# measure_links: true

# The network whose Consul cluster stores hostmonitor's state (by default the first one), and the
# prefix of its KV keys.
# hub: management
# kv_prefix: hostmonitor

# Where the Keystone token and the capacity forecast are cached.
# cache_dir: /var/cache/hostmonitor

# Where the checks write metrics for node_exporter's textfile collector. See docs/events.md#prometheus.
# metrics_dir: /var/lib/prometheus/node-exporter

# The program that is run for each event, with the event as JSON on stdin. See docs/events.md.
# events: { run: [/usr/lib/hostmonitor/events/webhook, /etc/hostmonitor/events.curl] }

# The Consul agents. `hostmonitor render` and `hostmonitor installer` write their configuration from
# this section. If it is present, the health check warns before an agent's certificate expires.
agents:
  tls: true
  # consul: 1.14.11
  # networks:
  #   management: { interface: br-mgmt, join: [10.0.0.11, 10.0.0.12, 10.0.0.13] }
