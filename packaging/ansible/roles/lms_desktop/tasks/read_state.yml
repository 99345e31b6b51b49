# Neither command needs an account, so a run that changes nothing needs no passphrase.

- name: Read this computer's state
  ansible.builtin.command: lms-desktop computers list --json
  register: lms_desktop_own_list
  changed_when: false
  failed_when: lms_desktop_own_list.rc not in [0, lms_desktop_not_joined]
  check_mode: false

- name: List the school's computers
  ansible.builtin.command: lms-desktop computers list --json
  delegate_to: "{{ lms_desktop_admin_host }}"
  run_once: true
  register: lms_desktop_admin_list
  changed_when: false
  failed_when: false
  check_mode: false

- name: Check that there is a school
  ansible.builtin.assert:
    that: lms_desktop_admin_list.rc == 0
    fail_msg: >-
      {{ lms_desktop_admin_host }} cannot list the school's computers. If you have no school yet, open
      LMS Desktop there and create one. Otherwise list a working member first in lms_storage.
      ({{ lms_desktop_admin_list.stderr | default('', true) or lms_desktop_admin_list.msg | default('') }})
    quiet: true
  run_once: true
