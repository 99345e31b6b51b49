# Registers the file as lms_desktop_provisioning. It admits exactly the hosts that are about to join, so it is
# worthless once they have.

- name: Create a private folder in memory
  ansible.builtin.tempfile:
    path: /run
    prefix: lms-desktop-
    state: directory
  delegate_to: "{{ lms_desktop_admin_host }}"
  register: lms_desktop_private

- name: Create and read the file
  block:
    - name: Create the file
      ansible.builtin.import_tasks: as_administrator.yml
      vars:
        joining: >-
          {{ ansible_play_batch | map('extract', hostvars, ['lms_desktop_own_list', 'rc'])
             | select('eq', lms_desktop_not_joined) | list }}
        lms_desktop_arguments:
          - add
          - "{{ lms_desktop_private.path }}/provision.json"
          - --count={{ joining | length }}
          - --days=1
          - --label=Ansible

    - name: Read the file
      ansible.builtin.slurp:
        src: "{{ lms_desktop_private.path }}/provision.json"
      delegate_to: "{{ lms_desktop_admin_host }}"
      register: lms_desktop_provisioning
      no_log: true
  always:
    - name: Delete the private folder
      ansible.builtin.file:
        path: "{{ lms_desktop_private.path }}"
        state: absent
      delegate_to: "{{ lms_desktop_admin_host }}"
