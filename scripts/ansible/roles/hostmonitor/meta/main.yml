galaxy_info:
  author: The authors of hostmonitor
  description: Installs hostmonitor, which detects failed compute hosts with Consul and reports them to OpenStack Masakari
  license: Apache-2.0
  min_ansible_version: "2.15"
  platforms:
    - name: Debian
      versions: [bookworm, trixie]
    - name: Ubuntu
      versions: [noble]
    - name: EL
      versions: ["9"]
dependencies: []
