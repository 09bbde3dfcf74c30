# Generated from defaults/main.yml by `npm run docs`.
argument_specs:
  main:
    short_description: Install, update or remove hostmonitor and its Consul agents
    options:
      hostmonitor_state:
        description: C(present) installs or updates hostmonitor. C(absent) removes it, with its Consul agents and their data.
        type: str
        default: present
        choices:
          - present
          - absent
      hostmonitor_delete_kv:
        description: Set it to C(true) to let C(absent) delete Consul's KV store without asking.
        type: bool
        default: false
      hostmonitor_blocks_lifted:
        description: Set it to C(true) to confirm that no host is blocked in Ceph, if C(hostmonitor status) cannot tell. You
          need this only for a run that removes hostmonitor, or that disables fencing by Ceph's blocklist.
        type: bool
        default: false
      hostmonitor_controllers:
        description: The controllers' names in the inventory. To choose others for the playbook, set it with C(-e).
        type: list
      hostmonitor_computes:
        description: The compute hosts' names in the inventory. To choose others for the playbook, set it with C(-e).
        type: list
      hostmonitor_deployment_dir:
        description: The directory with kolla-ansible's C(globals.yml) and C(globals.d/), or with openstack-ansible's
          C(user_*.yml). C(auto) finds it if the inventory is one of theirs. With C(""), no files are read.
        type: str
        default: auto
      hostmonitor_package:
        description: The path of a .deb or .rpm on the control node. You must set it if you run the playbook from a checkout.
          The Ansible collection already contains the packages.
        type: str
      hostmonitor_consul:
        description: The path of a C(consul) binary on the control node, which is copied to all hosts. A value without a slash
          is the name of the package to install instead.
        type: str
        default: consul
      hostmonitor_keys:
        description: "The file on the control node in which the first run saves all certificates, gossip keys and ACL tokens.
          Keep it: later runs need it. It is encrypted with the password in C(ANSIBLE_VAULT_PASSWORD_FILE)."
        type: str
      hostmonitor_allow_unencrypted_keys:
        description: Set it to C(true) to let a first installation without a vault password file store that file unencrypted.
          Whoever can read the file then has full access to Consul, and the OpenStack credential.
        type: bool
        default: false
      hostmonitor_rotate:
        description: Set it with C(-e) for one run, to take the next step of rotating C(keys), C(certificates) or C(ca).
        type: str
        choices:
          - ""
          - keys
          - certificates
          - ca
      hostmonitor_rotate_force:
        description: Set it with C(-e) to rotate C(keys) or C(ca) although C(--limit) excludes hosts. It adds C(--yes) to
          C(hostmonitor rotate), which then no longer checks that every host has received the previous step. A host that
          misses a step is cut off until the playbook has run on it.
        type: bool
        default: false
      hostmonitor_management_interface:
        description: The interface of the management network. It can be set per host. The default is that of kolla-ansible or
          openstack-ansible.
        type: str
      hostmonitor_tenant_interface:
        description: The interface of the tenant network. It can be set per host. Networks with the same interface share one
          Consul cluster.
        type: str
      hostmonitor_storage_interface:
        description: The interface of the storage network. It can be set per host. Only openstack-ansible provides a default.
          With Fibre Channel, set it to C(none) for all hosts. A host is then evacuated only if it is down on all
          networks, unless you set C(hostmonitor_matrix).
        type: str
      hostmonitor_storage2_interface:
        description: The interface of a second storage fabric, if the hosts use multipath. It can be set per host, but the
          controllers need one, too. A host is then evacuated only if it has lost both fabrics, unless you set
          C(hostmonitor_matrix).
        type: str
      hostmonitor_name:
        description: A host's name in Consul, which must match its name in Nova. Set it per host if the host's own name is
          different.
        type: str
      hostmonitor_clouds:
        description: The path of a clouds.yaml on the control node. It is copied to the controllers, unless C(hostmonitor_admin)
          is set. The cloud in use is completed from secure.yaml and clouds-public.yaml, which are looked for beside
          that file, in ~/.config/openstack and in /etc/openstack. The CA file that it names is copied if the
          controllers lack it.
        type: str
      hostmonitor_admin:
        description: The name of an administrator's cloud in that file. The playbook uses it to create a restricted credential
          for the controllers, and to add compute hosts to failover segments. The administrator's password is not kept
          on any host.
        type: str
      hostmonitor_renew_credential:
        description: Set it to C(true) to replace an OpenStack credential that lacks a right. A credential with the dedicated
          role C(hostmonitor) cannot act on VMs, as C(start_vms) and C(evacuate_vms) must.
        type: bool
        default: false
      hostmonitor_segment:
        description: The Masakari failover segment for compute hosts that are in none yet. It can be set per host.
        type: str
        default: hostmonitor
      hostmonitor_masakari:
        description: "How the controllers reach Masakari: C({ cloud: NAME }), or C({ endpoint: URL, auth: none })."
        type: dict
        default:
          cloud: monitor
      hostmonitor_mode:
        description: With C(act), hostmonitor has failed hosts evacuated as soon as the playbook has finished, so the playbook
          stops if that is not safe yet. With C(observe), hostmonitor powers no host off, and notifies neither Masakari
          nor Nova. C(observe) also overrides a C(mode) in C(hostmonitor_config).
        type: str
        default: act
        choices:
          - act
          - observe
      hostmonitor_recommended:
        description: "Selects the recommended configuration for the VMs' storage: C(ceph), C(block) or C(nfs). It enables
          fencing, so the BMCs need a login, and C(ceph) also needs the C(key) in C(hostmonitor_block). All other
          variables take precedence. In the mode C(act), the playbook stops if the hosts' files prove that the choice
          does not fit."
        type: str
        choices:
          - ""
          - ceph
          - block
          - nfs
      hostmonitor_fencing:
        description: The fencing mode. C(verify) only reads a failed host's BMC, and C(power-off) also cuts its power. C(none)
          accepts that two copies of a VM can write to one disk. If it is empty, that is C(verify), or C(power-off) with
          C(hostmonitor_recommended).
        type: raw
      hostmonitor_kdump:
        description: Sets C(fencing.kdump). If C(true), hostmonitor shortens the grace period of a host whose crash kernel
          announces itself, and leaves its power on. The playbook installs the program that sends this message on
          compute hosts with Debian or Ubuntu. The playbook does not install kdump itself.
        type: bool
        default: false
      hostmonitor_block_after:
        description: "With C(hostmonitor_block): the time after which hosts that have failed together with their BMCs are
          blocked and evacuated, such as C(10m). If it is empty, they wait for an operator, or for
          C(storm.recover_after)."
        type: str
      hostmonitor_grace_period:
        description: How long a host must stay down on all networks before hostmonitor acts, such as C(110s). If it is empty,
          that is 45 s, or 80 s with C(hostmonitor_recommended).
        type: str
      hostmonitor_rabbitmq:
        description: How the controllers reach RabbitMQ's management API, to delete a dead host's queue. The playbook creates
          the user, and finds the address for kolla-ansible and openstack-ansible. You can set C(url) (a list if there
          are several brokers), C(ca_file) (a path on the controllers) and C(username). C(none) accepts that a repaired
          host carries out old requests, and can start a VM that runs elsewhere.
        type: raw
      hostmonitor_fence_packages:
        description: The packages with the fence agents. The controllers get them if fencing is enabled and a host has a BMC. By
          default they are those of the agents in use, such as C(fence-agents-ipmilan), without recommended packages.
        type: list
      hostmonitor_matrix:
        description: The path of a custom matrix on the control node. It is copied to the controllers.
        type: str
      hostmonitor_events:
        description: "The program that is run for each event, followed by its arguments: the setting C(events.run)."
        type: list
      hostmonitor_config:
        description: Further settings for hostmonitor.yaml. They take precedence over those that the playbook derives, and over
          C(hostmonitor_recommended). Set it in only one file, because Ansible does not merge it.
        type: dict
      hostmonitor_batch:
        description: How many compute hosts are changed at the same time. If one fails, the playbook stops after that batch.
        type: int
        default: 20
      hostmonitor_pause:
        description: Evacuations are paused while the playbook changes an existing installation. If the playbook fails, the
          pause expires after this time.
        type: str
        default: 30m
      hostmonitor_look_first:
        description: If C(true), the playbook first checks an existing installation. It changes nothing if C(hostmonitor
          validate --online) fails, if a BMC belongs to another host or would stop working, or if Masakari has not yet
          been notified of a failed host. Set it to C(false) only for a run that repairs an installation.
        type: bool
        default: true
  fencing-file:
    short_description: The BMCs, which main reads if fencing is enabled
    options:
      hostmonitor_bmc_username:
        description: The user on all BMCs. If it is set, every compute host gets an entry in fencing.yaml, with the address that
          its own BMC reports.
        type: str
      hostmonitor_bmc_password:
        description: The password of that user. Take it from a vault.
        type: str
      hostmonitor_bmc:
        description: "A compute host's entry in fencing.yaml, such as C({ options: { ip: 10.9.0.1 } }), or C(false) if it has no
          BMC. Set it per host. The playbook adds the host's C(identity) and its BMC's address, unless they are here."
        type: raw
      hostmonitor_bmc_defaults:
        description: "The section C(defaults) of fencing.yaml: the fence agent and the options that all hosts share. Take
          passwords from a vault. Without an agent, it is C(fence_ipmilan) with C(lanplus)."
        type: dict
      hostmonitor_block:
        description: "The section C(block) of fencing.yaml, with the key from a vault. If it is set, a host whose BMC fails is
          blocked in Ceph on the storage network, and the controllers get C(ceph-common). Only C(key) is required:
          C(username) is C(hostmonitor), and the playbook reads C(mon_host), C(vm_users) and C(other_addresses) from the
          hosts, unless they are here."
        type: dict
  secret-files:
    short_description: The texts of other files that may hold secrets, which main reads
    options:
      hostmonitor_repository:
        description: "A package repository to add for Consul, if the hosts have none that provides it: the content of a .sources
          file for apt, or of a .repo file for dnf. If it has a login, only root can read that file."
        type: str
      hostmonitor_events_curl:
        description: curl's options for the event programs C(alertmanager), C(mail) and C(webhook). If it is set, the
          controllers get curl, and this text as /etc/hostmonitor/events.curl.
        type: str
      hostmonitor_events_apprise:
        description: The URLs for the event program C(apprise), one on each line. If it is set, the controllers get Apprise, and
          this text as /etc/hostmonitor/events.apprise.
        type: str
