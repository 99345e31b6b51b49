# Installs or updates LMS Desktop in a lab:
#   ansible-playbook site.yml -e @admin.yml --ask-vault-pass

- name: Deploy the storage computers
  hosts: lms_storage
  # One at a time, so that the others keep their majority during an update. A failure stops the run.
  serial: 1
  become: true
  gather_facts: false
  roles:
    - lms_desktop
  post_tasks:
    - name: Install node_exporter, which serves the metrics on TCP port 9100
      ansible.builtin.apt:
        name: prometheus-node-exporter
        install_recommends: false
      when: lms_desktop_metrics | bool

- name: Remove computers from the school
  hosts: lms_storage[0]
  become: true
  gather_facts: false
  tasks:
    - name: Remove the computers in lms_desktop_remove
      ansible.builtin.import_role:
        name: lms_desktop
        tasks_from: remove

- name: Deploy the other computers
  hosts: lms_gpu_hosts:lms_workstations:!lms_storage
  become: true
  gather_facts: false
  roles:
    - lms_desktop
