- name: Remove computers
  ansible.builtin.import_tasks: as_administrator.yml
  vars:
    lms_desktop_arguments: "{{ ['remove', lms_desktop_remove] | flatten }}"
  when: lms_desktop_remove | length > 0
