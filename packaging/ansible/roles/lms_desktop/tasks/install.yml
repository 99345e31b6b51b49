- name: Check the settings
  ansible.builtin.assert:
    that:
      - lms_desktop_version | length > 0
      - groups['lms_storage'] | default([]) | length > 0
    fail_msg: Set lms_desktop_version, and list the storage computers in the group lms_storage.
    quiet: true

- name: Read the installed versions
  ansible.builtin.command:
    argv: "{{ ['dpkg-query', '--show', '--showformat', line_format] + lms_desktop_packages }}"
  vars:
    line_format: '${Package} ${Version} ${db:Status-Status}\n'
  register: lms_desktop_dpkg
  changed_when: false
  failed_when: lms_desktop_dpkg.rc > 1  # 1 means that a package is not installed.
  check_mode: false

- name: Install or update the packages
  when: not lms_desktop_is_installed
  block:
    - name: Copy the packages
      ansible.builtin.copy:
        src: "{{ lms_desktop_package_folder }}/{{ item }}"
        dest: "{{ lms_desktop_download_folder }}/"
        mode: "0644"
        directory_mode: "0755"
      loop: "{{ lms_desktop_package_files }}"

    # A lab without a mirror can still install the packages, if it already has their dependencies.
    - name: Refresh the package lists
      ansible.builtin.command: apt-get update  # noqa: command-instead-of-module
      changed_when: false
      failed_when: false

    # apt's --no-remove would also refuse to remove the add-on that the main package replaces.
    - name: Check that no other package would be removed
      when: not ansible_check_mode
      block:
        - name: Simulate the installation
          ansible.builtin.command:  # noqa: command-instead-of-module
            cmd: apt-get install --simulate ./{{ lms_desktop_package_files | join(' ./') }}
            chdir: "{{ lms_desktop_download_folder }}"
          register: lms_desktop_simulation
          changed_when: false

        - name: Refuse to remove other packages
          ansible.builtin.assert:
            that: removed | length == 0
            fail_msg: >-
              The update would remove {{ removed | join(', ') }}. List each add-on in lms_desktop_addons, or
              remove it first.
            quiet: true
          vars:
            removed: >-
              {{ lms_desktop_simulation.stdout | regex_findall('(?m)^(?:Remv|Purg) ([^ :]+)')
                 | reject('eq', lms_desktop_old_addon) | list }}

    # The apt module installs files with dpkg, which cannot update the app and its add-ons together.
    - name: Install the packages with their dependencies
      ansible.builtin.command:  # noqa: command-instead-of-module
        cmd: >-
          apt-get install --yes -o DPkg::Lock::Timeout=300 -o DPkg::Options::=--force-confold
          ./{{ lms_desktop_package_files | join(' ./') }}
        chdir: "{{ lms_desktop_download_folder }}"
      environment:
        DEBIAN_FRONTEND: noninteractive
      changed_when: true
      when: not ansible_check_mode
  always:
    - name: Delete the copies
      ansible.builtin.file:
        path: "{{ lms_desktop_download_folder }}"
        state: absent
