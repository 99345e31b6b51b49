# The first three computers that join become storage computers automatically.
- name: Check that the storage computers have joined first
  ansible.builtin.assert:
    that: lms_desktop_members | selectattr('storage_confirmed') | list | length >= lms_desktop_storage_count | int
    fail_msg: Run the playbook on every host in lms_storage before you add other computers.
    quiet: true
  when: not lms_desktop_is_storage and not ansible_check_mode

- name: Report that the computer would join
  ansible.builtin.debug:
    msg: "{{ inventory_hostname }} would join the school."
  changed_when: true
  when: ansible_check_mode

- name: Create a provisioning file
  ansible.builtin.import_tasks: create_provisioning_file.yml
  run_once: true
  when: not ansible_check_mode

- name: Join with the provisioning file
  when: not ansible_check_mode
  block:
    - name: Copy the provisioning file
      ansible.builtin.copy:
        content: "{{ lms_desktop_provisioning.content | b64decode }}"
        dest: "{{ lms_desktop_provisioning_file }}"
        owner: lms-desktop
        group: lms-desktop
        mode: "0600"
      no_log: true
      diff: false

    - name: Restart the service
      ansible.builtin.systemd:
        name: lms-desktop
        state: restarted

    - name: Wait until the service has reached the school and deleted the file
      ansible.builtin.wait_for:
        path: "{{ lms_desktop_provisioning_file }}"
        state: absent
        timeout: "{{ lms_desktop_connect_timeout_s }}"
      register: lms_desktop_connection
      ignore_errors: true

    # If the school was not reached, the command fails at once and says why.
    - name: Wait until the computer has the school's records
      ansible.builtin.command: lms-desktop computers list --wait {{ wait_s }}
      vars:
        wait_s: "{{ 0 if lms_desktop_connection is failed else lms_desktop_sync_timeout_s }}"
      changed_when: false
  always:
    - name: Delete an unused provisioning file
      ansible.builtin.file:
        path: "{{ lms_desktop_provisioning_file }}"
        state: absent

- name: Read the new state of the school
  ansible.builtin.import_tasks: read_state.yml
