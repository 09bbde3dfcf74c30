# The steps of the role, in their order. docs/install-ansible.md describes the tags.
- name: Read the inventory
  tags: always
  any_errors_fatal: true
  block:
    - name: Check the inventory groups
      ansible.builtin.assert:
        that: hostmonitor_controllers | length in [1, 3, 5] and hostmonitor_computes | length > 0
        fail_msg: >-
          The inventory needs a group `control` with 3 or 5 controllers, and a group `compute` with at least one host.
          Controllers found: {{ hostmonitor_controllers | length }}. Compute hosts found: {{ hostmonitor_computes | length }}.
          See docs/install-ansible.md.
        quiet: true
      run_once: true
    - name: Read the variables of kolla-ansible or openstack-ansible
      ansible.builtin.import_tasks: deployment.yml
    - name: Check the names of the variables
      ansible.builtin.import_tasks: arguments.yml

- name: Gather host names and addresses
  ansible.builtin.setup:
    gather_subset: ["!all", "!min", distribution, network, platform, pkg_mgr, python]
  tags: always

- name: Check the variables
  ansible.builtin.import_tasks: check.yml
  any_errors_fatal: true
  tags: always

- name: Set each host's name, failover segment and addresses
  ansible.builtin.set_fact:
    _hostmonitor_host: "{{ hostmonitor_name | default(ansible_facts.nodename) }}"
    _hostmonitor_own_segment: "{{ hostmonitor_segment }}"
    _hostmonitor_own_interfaces: "{{ _hostmonitor_interfaces }}"
    _hostmonitor_addresses: >-
      {{ dict(_hostmonitor_interfaces.keys() | zip(_hostmonitor_interfaces.values()
      | map('extract', _hostmonitor_bindable.stdout | from_json))) }}
  tags: always

- name: Prepare the package and the credentials
  ansible.builtin.import_tasks: inputs.yml
  any_errors_fatal: true
  tags: [preflight, install]

# A deployment tool may have started it again since the installation, so the tag `verify` looks, too.
- name: Look for Masakari's own host monitor
  ansible.builtin.command:
    cmd: sh
    stdin: |
      for unit in masakari-host-monitor masakari-hostmonitor kolla-masakari_hostmonitor-container; do
        ! systemctl -q is-active $unit || echo "systemctl disable --now $unit"
      done
      for engine in docker podman; do
        timeout 10 $engine ps -q --filter name=masakari_hostmonitor 2>/dev/null </dev/null | grep -q . &&
          echo "$engine rm -f masakari_hostmonitor"
      done
      true
  register: _hostmonitor_old_monitor
  changed_when: false
  check_mode: false
  when: hostmonitor_state == 'present'
  any_errors_fatal: true
  tags: [preflight, install, verify]

- name: Install or update hostmonitor
  ansible.builtin.include_tasks: present.yml
  when: hostmonitor_state == 'present'
  tags: [preflight, install]

# Not the tag `never`, which any tag of the calling play would override.
- name: Send a test alert from each controller
  ansible.builtin.command: hostmonitor events --test
  when: hostmonitor_state == 'present' and _hostmonitor_role == 'controller' and 'test_alarm' in ansible_run_tags
  changed_when: false
  tags: test_alarm

- name: Remove hostmonitor
  ansible.builtin.include_tasks: absent.yml
  when: hostmonitor_state == 'absent'
  tags: install

# It is the last, or a skipped task's line for each host would push the verdict off the screen.
- name: Verify that the hosts are protected
  ansible.builtin.import_tasks: verify.yml
  when: hostmonitor_state == 'present' and not ansible_check_mode
  tags: [install, verify]
