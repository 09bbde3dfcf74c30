# Prometheus alert rules. README.md describes how the metrics are collected. One problem fires one
# alert, however many controllers report it. A controller's own finding counts only if half of the
# controllers report it.
groups:
  - name: hostmonitor
    rules:
      # Controllers that could notify Masakari now: they run, reach it, and their clocks are in
      # sync.
      - record: hostmonitor:works
        expr: |
          (time() - max by (instance) (hostmonitor_check_last_run_timestamp_seconds{check="pipeline"}) < 120)
            unless on (instance) (time() - hostmonitor_check_last_run_timestamp_seconds{check="masakari"} > 600)
            unless on (instance) (hostmonitor_masakari_up == 0)
            unless on (instance) (abs(hostmonitor_clock_offset_seconds) > 6)

      # Critical alerts, which should page.
      - alert: HostmonitorNobodyWorks
        expr: |
          absent(hostmonitor:works)
          or quantile(0.5,
            sum by (instance) (
              hostmonitor_hosts_unprotected{reason=~"controllers|lock|notifiers|networks"} and on (instance) hostmonitor:works
            ) or 0 * hostmonitor:works
          ) > 0
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: No host would be recovered if it died now
          description: >-
            No controller can see a host die and tell Masakari. No VM is down by this alone.
            On a controller, type: hostmonitor status
          runbook_url: file:///usr/share/doc/hostmonitor/checks/README.md#no-controller-works

      - alert: HostmonitorHostNotRecovered
        expr: |
          quantile(0.5, hostmonitor_hosts_unrecovered and on (instance) hostmonitor:works) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: A host looks dead, and nobody recovers it
          description: >-
            Either the host is dead, or only a network is down. Find out which before you do anything.
            For the host and what holds it, type on a controller: hostmonitor status
          runbook_url: file:///usr/share/doc/hostmonitor/checks/README.md#a-host-is-dead-and-nobody-recovers-it

      - alert: HostmonitorRecoveryFailed
        expr: |
          max by (host) (
            hostmonitor_incident_opened_timestamp_seconds{state=~"failed|ignored|stalled"} and on (instance) hostmonitor:works
          )
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.host }} died, and its recovery has failed or stands still"
          description: >-
            Its VMs are down, and need a person. For what happened, type on a controller:
            hostmonitor explain {{ $labels.host }}
          runbook_url: file:///usr/share/doc/hostmonitor/checks/README.md#recovery-failed

      - alert: HostmonitorVmsRunTwice
        expr: |
          max by (host) (
            hostmonitor_incident_opened_timestamp_seconds{state="alive"} and on (instance) hostmonitor:works
          )
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.host }} lives although it was powered off, and its VMs may run twice"
          description: >-
            Cut its power by hand, now. Then see whose BMC fencing.yaml names for it.
          runbook_url: file:///usr/share/doc/hostmonitor/checks/README.md#vms-run-twice

      # Warnings, which can wait until the morning.
      - alert: HostmonitorHostRecovered
        expr: |
          max by (host) (
            hostmonitor_incident_opened_timestamp_seconds{state=~"new|running|error|finished"}
              and on (instance) hostmonitor:works
          )
          unless on (host) hostmonitor_incident_opened_timestamp_seconds{state=~"failed|ignored|stalled"}
        labels: { severity: info }
        annotations:
          summary: "{{ $labels.host }} died, and Masakari recovers its VMs"
          description: >-
            Another alert wakes you if that fails or stands still.
            This ends when the host is back. It needs to be put into service again by hand.
          runbook_url: file:///usr/share/doc/hostmonitor/checks/README.md#host-reported

      - alert: HostmonitorHostsUnprotected
        expr: |
          quantile(0.5,
            sum by (instance) (
              hostmonitor_hosts_unprotected{reason!~"dead|paused|maintenance|mode|leaving|together|lock|notifiers|networks"}
                and on (instance) hostmonitor:works
            ) or 0 * hostmonitor:works
          ) > 0
          unless on () ALERTS{alertname="HostmonitorHostNotRecovered"}
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} hosts would not be recovered if they died now"
          description: "Their VMs run. On a controller, type: hostmonitor status"
          runbook_url: file:///usr/share/doc/hostmonitor/checks/README.md#what-the-checks-say-and-what-to-do

      - alert: HostmonitorNoRoom
        expr: |
          count(
            max by (host) (
              hostmonitor_vms_without_room and on (instance) (time() - hostmonitor_room_read_timestamp_seconds < 2400)
            ) > 0
          )
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: VMs of {{ $value }} host{{ if gt $value 1.0 }}s{{ end }} would find no room in a recovery
          description: "No VM is down. On a controller, type: hostmonitor status"
          runbook_url: file:///usr/share/doc/hostmonitor/checks/README.md#no-room

      - alert: HostmonitorControllerFails
        expr: |
          count(
            (
              hostmonitor_check_last_run_timestamp_seconds{check="pipeline"}
                unless on (instance) hostmonitor:works
                unless on (instance) (abs(hostmonitor_clock_offset_seconds) > 6)
            )
            or on (instance) (min by (instance) (hostmonitor_network_readable) == 0)
          )
          and on () hostmonitor:works
          unless on () ALERTS{alertname="HostmonitorNobodyWorks"}
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Something is wrong with {{ $value }} controller{{ if gt $value 1.0 }}s{{ end }}, and the others act
          description: >-
            No VM is down. A controller does not run its checks, or does not reach a network or Masakari.
            On each controller, type: hostmonitor status
          runbook_url: file:///usr/share/doc/hostmonitor/checks/README.md#something-is-wrong-with-a-controller

      - alert: HostmonitorConfigurationsDiffer
        expr: count(count by (configuration) (hostmonitor_build_info and on (instance) hostmonitor:works)) > 1
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: Controllers have different configurations, and may not agree when a host dies
          description: "On each controller, compare the digest that this prints: hostmonitor validate"
          runbook_url: file:///usr/share/doc/hostmonitor/checks/README.md#configuration-differs

      - alert: HostmonitorClockDrifts
        expr: |
          max(abs(hostmonitor_clock_offset_seconds)) > 6 and on () hostmonitor:works
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: A clock is {{ printf "%.0f" $value }} s away from Masakari's
          description: >-
            No VM is down. A controller with a wrong clock notifies nobody, and the others act in its place. It is
            {{ range query "abs(hostmonitor_clock_offset_seconds) > 6" }}{{ .Labels.instance }} {{ end }}
          runbook_url: file:///usr/share/doc/hostmonitor/checks/README.md#clock-wrong-clock-unknown

      - alert: HostmonitorPaused
        expr: max(hostmonitor_paused and on (instance) hostmonitor:works) == 1
        for: 4h
        labels: { severity: warning }
        annotations:
          summary: Recoveries have been paused for four hours
          description: "Nobody is recovered meanwhile. If the work is done, type on a controller: hostmonitor resume"
          runbook_url: file:///usr/share/doc/hostmonitor/checks/README.md#paused
