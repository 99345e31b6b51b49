- name: Create the folder of the textfile collector
  ansible.builtin.file:  # noqa: risky-file-permissions
    path: "{{ lms_desktop_metrics_folder }}"
    state: directory

- name: Install the service and its timer
  ansible.builtin.template:
    src: "{{ item }}.j2"
    dest: /etc/systemd/system/{{ item }}
    mode: "0644"
  loop:
    - lms-desktop-metrics.service
    - lms-desktop-metrics.timer
  register: lms_desktop_units

- name: Start the timer
  ansible.builtin.systemd:
    name: lms-desktop-metrics.timer
    state: started
    enabled: true
    daemon_reload: "{{ lms_desktop_units.changed }}"
  when: not (ansible_check_mode and lms_desktop_units.changed)
