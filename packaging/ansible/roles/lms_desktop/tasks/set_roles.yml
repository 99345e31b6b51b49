# In another school, this computer's ID would name a different computer.
- name: Check that the computer belongs to this school
  ansible.builtin.assert:
    that: >-
      lms_desktop_members
      | selectattr('id', 'eq', lms_desktop_self.id) | selectattr('name', 'eq', lms_desktop_self.name)
      | list | length == 1
    fail_msg: >-
      {{ lms_desktop_admin_host }} does not list this computer. It may belong to another school.
      Run lms-desktop doctor on both.
    quiet: true

- name: Change the roles
  vars:
    member: "{{ lms_desktop_members | selectattr('id', 'eq', lms_desktop_self.id) | first }}"
  when: >-
    member.storage != lms_desktop_is_storage
    or member.storage_confirmed != lms_desktop_is_storage
    or member.gpu_host != lms_desktop_is_gpu_host
  block:
    - name: Check that the storage computers can take over this computer's files
      ansible.builtin.assert:
        that: successors | length >= lms_desktop_storage_count | int
        fail_msg: >-
          This computer stays a storage computer until every host in lms_storage is online and has all files.
          Run the playbook on them first.
        quiet: true
      vars:
        successors: >-
          {{ lms_desktop_members | rejectattr('id', 'eq', member.id)
             | selectattr('storage_confirmed') | selectattr('online') | selectattr('has_all_files') | list }}
      when: member.storage and not lms_desktop_is_storage and not ansible_check_mode

    - name: Set the roles of the inventory
      ansible.builtin.import_tasks: as_administrator.yml
      vars:
        lms_desktop_arguments: "{{ role_arguments + (lms_desktop_download_model | bool | ternary([], ['--no-model'])) }}"
        role_arguments:
          - set
          - id:{{ member.id }}
          - --storage={{ lms_desktop_is_storage | ternary('on', 'off') }}
          - --gpu-host={{ lms_desktop_is_gpu_host | ternary('on', 'off') }}

# The next storage computer must not be restarted or removed before this one can stand in for it.
- name: Wait until the storage computer is up to date
  ansible.builtin.command: lms-desktop computers list --json
  register: lms_desktop_own_list
  until: >-
    lms_desktop_own_list.rc == 0
    and (lms_desktop_own_list.stdout | from_json).result.quorum
    and (lms_desktop_own_list.stdout | from_json).result.computers
        | selectattr('local') | selectattr('storage') | selectattr('has_all_files') | list | length == 1
  retries: "{{ lms_desktop_sync_timeout_s | int // 5 }}"
  delay: 5
  changed_when: false
  when: lms_desktop_is_storage and not ansible_check_mode
