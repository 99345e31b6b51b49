- name: Install the packages
  ansible.builtin.import_tasks: install.yml

# In check mode, nothing can be read from a program that is not installed yet.
- name: Configure the computer
  when: lms_desktop_is_installed or not ansible_check_mode
  block:
    - name: Start the service
      ansible.builtin.systemd:
        name: lms-desktop
        state: started
        enabled: true

    - name: Read the state of the school
      ansible.builtin.import_tasks: read_state.yml

    - name: Join the school
      ansible.builtin.include_tasks: join.yml
      when: lms_desktop_own_list.rc == lms_desktop_not_joined

    - name: Set the roles
      ansible.builtin.include_tasks: set_roles.yml
      when: lms_desktop_own_list.rc == 0

    - name: Write metrics
      ansible.builtin.include_tasks: metrics.yml
      when: lms_desktop_metrics | bool
