name: Report a pilot
description: You have run hostmonitor in a real cloud, for example for a week in the mode observe.
title: "Pilot: "
body:
  - type: markdown
    attributes:
      value: |
        hostmonitor has not been tested with a real BMC, with a maintained release of Consul, or in a real cloud.
        So your report helps even if nothing has failed. Run the commands below on a controller, after about a
        week with `mode: observe`. They power no host off, and have no host evacuated.

        **Anyone can read this issue, and the commands do not anonymize their output.** Before you paste it, replace:

        - the names of hosts, racks, failover segments, VMs, projects and operators, and the ids of VMs and projects;
        - IP addresses, the URLs of OpenStack, and the serial numbers and UUIDs of your machines;
        - the reasons that operators have given for a pause or a maintenance;
        - mail addresses, and anything private in an error that is quoted from a BMC, from Ceph or from OpenStack.

        Give a host the same new name everywhere, so that we can follow it. The output also shows when your cloud had outages.

        **Never attach** `clouds.yaml`, `fencing.yaml`, `events.curl`, `consul.token`, `hostmonitor.keys`, or the files
        in `/etc/consul.d`. They contain passwords and keys.
  - type: input
    id: hostmonitor
    attributes:
      label: Version of hostmonitor
      description: The output of `hostmonitor --version`.
    validations:
      required: true
  - type: input
    id: consul
    attributes:
      label: Version of Consul
      description: The first line of `consul version`, and where the binary comes from.
    validations:
      required: true
  - type: input
    id: openstack
    attributes:
      label: Version of OpenStack
      description: The releases of Nova and Masakari, the deployment tool, and the hosts' operating system.
      placeholder: 2025.1, kolla-ansible, Ubuntu 24.04
    validations:
      required: true
  - type: textarea
    id: bmcs
    attributes:
      label: BMCs and PDUs
      description: >-
        Their make, model and firmware, the fence agent, and any options that they needed, without the login.
        If you have tested a power-off, say how it went. Write "none" if you do not use fencing.
    validations:
      required: true
  - type: textarea
    id: cloud
    attributes:
      label: The cloud
      description: >-
        How many hosts and racks it has, where the VMs have their disks, whether the networks share a bond,
        and for how long hostmonitor has run in which mode.
  - type: textarea
    id: validate
    attributes:
      label: The checklist
      description: The output of `sudo runuser -u consul -- hostmonitor validate --online`.
      render: text
  - type: textarea
    id: status
    attributes:
      label: The status
      description: The output of `sudo hostmonitor status --all`.
      render: text
  - type: textarea
    id: history
    attributes:
      label: The outages of the week
      description: The output of `sudo hostmonitor history --since 7d`.
      render: text
  - type: textarea
    id: truth
    attributes:
      label: What really happened
      description: >-
        Would hostmonitor have evacuated a healthy host, or has it missed a failure? Which alerts were needless or
        unclear? Where was the manual wrong?
  - type: checkboxes
    id: privacy
    attributes:
      label: Private data
      options:
        - label: I have read the output above, and have removed what must not be public.
          required: true
