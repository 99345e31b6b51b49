# Runs `lms-desktop computers` with lms_desktop_arguments, signed in on lms_desktop_admin_host.

- name: Check that there are credentials
  ansible.builtin.assert:
    that:
      - lms_desktop_admin_username | length > 0
      - lms_desktop_admin_passphrase | length > 0
    fail_msg: This change needs an administrator. Set lms_desktop_admin_username and lms_desktop_admin_passphrase.
    quiet: true

- name: Run the command as the administrator
  ansible.builtin.command:
    argv: "{{ ['lms-desktop', 'computers'] + lms_desktop_arguments + options }}"
    stdin: "{{ lms_desktop_admin_username }}\n{{ lms_desktop_admin_passphrase }}"
  vars:
    options: "{{ ['--credentials', '-', '--json'] + (['--dry-run'] if ansible_check_mode else []) }}"
    # Without pipelining, Ansible would write the passphrase to a temporary file on the host.
    ansible_pipelining: true
    ansible_ssh_pipelining: true
  delegate_to: "{{ lms_desktop_admin_host }}"
  throttle: 1
  no_log: true
  register: lms_desktop_command
  changed_when: lms_desktop_command.rc == 0 and (lms_desktop_command.stdout | from_json).result.changed
  failed_when: false
  check_mode: false

# no_log would also hide the reason for a failure.
- name: Check that the command succeeded
  ansible.builtin.assert:
    that: lms_desktop_command.rc == 0
    fail_msg: "{{ lms_desktop_command.stderr | default('', true) or lms_desktop_command.msg | default('') }}"
    quiet: true
