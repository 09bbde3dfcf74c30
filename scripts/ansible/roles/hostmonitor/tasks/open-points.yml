# Names all that must change before hostmonitor may act, and stops a run in the mode act. A run in the mode
# observe goes on. filter_plugins/open_points.py has the rules. A first installation that could not encrypt its keys
# stops here in either mode, so that one run names all that is missing.
- name: Check whether the installed hostmonitor acts already
  ansible.builtin.command:
    argv: [grep, -qsE, '^mode: *act\b', "{{ _hostmonitor_installed_config }}"]
  delegate_to: "{{ _hostmonitor_first }}"
  run_once: true
  register: _hostmonitor_installed_mode
  changed_when: false
  failed_when: false
  check_mode: false

# The inventory may give the controllers different modes, and one that acts is enough.
- name: Note each controller's mode
  ansible.builtin.set_fact:
    _hostmonitor_own_mode: "{{ _hostmonitor_mode }}"
  when: _hostmonitor_role == 'controller'

- name: List what must change before hostmonitor may act
  ansible.builtin.set_fact:
    _hostmonitor_open_points: "{{ _hostmonitor_facts | hostmonitor_list_open_points + _hostmonitor_unfit_recommendation + _hostmonitor_old_monitors }}"
    _hostmonitor_acts: "{{ 'act' in hostmonitor_controllers | map('extract', hostvars, '_hostmonitor_own_mode') | list }}"
  vars:
    # With a block in Ceph, or if not all hosts are monitored, a host may do without a BMC.
    _hostmonitor_needs_all_bmcs: >-
      {{ _hostmonitor_has_fencing | bool and not _hostmonitor_has_block | bool
      and not (_hostmonitor_bmc_hosts and _hostmonitor_chooses_hosts | bool) }}
    # With `verify`, an operator may confirm each failure instead. But a variable that is missing by mistake must not
    # delete the installed entries.
    _hostmonitor_may_list_no_bmc: "{{ _hostmonitor_settings.fencing.mode == 'verify' and not _hostmonitor_earlier_names }}"
    _hostmonitor_facts:
      fencing:
        is_answered: >-
          {{ not _hostmonitor_lists_no_bmc | bool or _hostmonitor_has_block | bool
          or hostmonitor_config.fencing.mode | default(hostmonitor_fencing or hostmonitor_recommended) | default('', true) | length > 0 }}
        without_entry: >-
          {{ hostmonitor_computes | difference(_hostmonitor_bmc_candidates)
          if _hostmonitor_needs_all_bmcs | bool
          and (_hostmonitor_bmc_candidates or (_hostmonitor_lists_no_bmc | bool and not _hostmonitor_may_list_no_bmc | bool))
          else [] }}
        lacks_ceph_key: "{{ hostmonitor_recommended == 'ceph' and not _hostmonitor_has_block | bool }}"
        without_address: "{{ _hostmonitor_without_address if _hostmonitor_needs_all_bmcs | bool else [] }}"
      vm_disks:
        value: "{{ _hostmonitor_settings.vm_disks | default('ask') }}"
        # An installation that acts already goes on with `ask`. Without Keystone that would hold every host.
        is_answered: >-
          {{ 'vm_disks' in hostmonitor_config or _hostmonitor_nova_facts.disks.is_shared or hostmonitor_recommended == 'block'
          or (_hostmonitor_installed_mode.rc == 0 and _hostmonitor_has_keystone | bool) }}
        own_stores: "{{ hostmonitor_config.nova.disk_stores | default([], true) }}"
      disks: "{{ _hostmonitor_nova_facts.disks }}"
      stores: "{{ _hostmonitor_storage.stores }}"
      left_out: "{{ _hostmonitor_left_out }}"
      block:
        is_enabled: "{{ _hostmonitor_keeps_block | bool }}"
        has_own_addresses: "{{ 'other_addresses' in _hostmonitor_own_block }}"
      resuming_hosts: "{{ _hostmonitor_nova_facts.notes.resumes_guests }}"
      settings: "{{ _hostmonitor_openstack }}"
      engines: "{{ _hostmonitor_named_engines }}"
      own_retrying_engines: "{{ [_hostmonitor_settings.masakari.retrying_engines] | select('defined') | map('int') | list }}"
      rabbitmq_obstacles: "{{ _hostmonitor_rabbitmq_plan.obstacles | default([]) }}"
      has_keystone: "{{ _hostmonitor_has_keystone | bool }}"
      has_alerts: "{{ (_hostmonitor_settings.events.run | default([]) or _hostmonitor_settings.metrics_dir | default('')) is truthy }}"
      kolla_config_dir: "{{ _hostmonitor_kolla_config_dir if _hostmonitor_is_kolla | bool else '' }}"
  run_once: true

- name: Show what must change before hostmonitor may act
  ansible.builtin.debug:
    msg: "{{ _hostmonitor_open_warnings }}"
  when: _hostmonitor_open_points | length > 0
  run_once: true

# A whole run prints them at its end.
- name: Print the lines for masakari.conf in a run that ends early
  ansible.builtin.import_tasks: masakari-lines.yml
  when: ansible_check_mode or 'preflight' in ansible_run_tags or (_hostmonitor_acts | bool and _hostmonitor_open_points | length > 0)

- name: Check that hostmonitor may act, and that new keys can be encrypted
  ansible.builtin.assert:
    that: _hostmonitor_stopping_points | length == 0 and not _hostmonitor_lacks_vault | bool
    fail_msg: |-
      {% if _hostmonitor_lacks_vault | bool %}
      {{ _hostmonitor_vault_advice }}
      {% endif %}
      {% for point in _hostmonitor_stopping_points %}
      {{ point }}
      {% endfor %}
      Nothing was changed.{{ ' ' ~ _hostmonitor_next_steps if _hostmonitor_stopping_points else '' }}
    quiet: true
  vars:
    _hostmonitor_stopping_points: "{{ _hostmonitor_open_points if _hostmonitor_acts | bool else [] }}"
    _hostmonitor_apply: "{{ 'run kolla-ansible reconfigure' if _hostmonitor_is_kolla | bool else 'restart its service' }}"
    _hostmonitor_next_steps: |-
      After you have changed a file of OpenStack, {{ _hostmonitor_apply }}. Then run this playbook again.
      Until then, you can set hostmonitor_mode: observe, in which hostmonitor evacuates no host.
    _hostmonitor_vault_advice: >-
      hostmonitor_keys: {{ _hostmonitor_path.keys_file }} has no keys yet, and new ones cannot be encrypted, because
      ANSIBLE_VAULT_PASSWORD_FILE is not set. A vault password on the command line does not count. Run
      `[ -e ~/vault-password ] || (umask 077; openssl rand -base64 24 >~/vault-password); export ANSIBLE_VAULT_PASSWORD_FILE=~/vault-password`
      and back that password up. Only if you accept that whoever can read the keys file has full access to Consul, set
      hostmonitor_allow_unencrypted_keys: true.
  run_once: true

# fencing.yaml would be invalid, in either mode.
- name: Check that a block in Ceph has the monitors
  ansible.builtin.assert:
    that: "'mon_host' in _hostmonitor_block"
    fail_msg: >-
      hostmonitor_block: no ceph.conf of nova-compute or cinder-volume names the monitors. Add mon_host to this variable.
      Nothing was changed. See docs/install-ansible.md#crash-dumps-and-cephs-blocklist.
    quiet: true
  when: _hostmonitor_has_block | bool
  run_once: true
