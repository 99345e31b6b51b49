# Values that the tasks derive. The settings are in defaults/main.yml.

lms_desktop_is_storage: "{{ 'lms_storage' in group_names }}"
lms_desktop_is_gpu_host: "{{ 'lms_gpu_hosts' in group_names }}"
lms_desktop_storage_count: "{{ groups['lms_storage'] | length }}"

# The main package includes this former add-on, and replaces it.
lms_desktop_old_addon: lms-desktop-tutor
lms_desktop_packages: "{{ ['lms-desktop'] + lms_desktop_addons | reject('eq', lms_desktop_old_addon) | list }}"
lms_desktop_package_files: >-
  {{ lms_desktop_packages
     | product([lms_desktop_version], [lms_desktop_architecture ~ '.deb'])
     | map('join', '_') | list }}
lms_desktop_is_installed: >-
  {{ lms_desktop_packages
     | product([lms_desktop_version], ['installed'])
     | map('join', ' ') | list is subset(lms_desktop_dpkg.stdout_lines) }}
lms_desktop_download_folder: /var/cache/lms-desktop-packages

lms_desktop_provisioning_file: /var/lib/lms-desktop/provision.json
# The exit status of `lms-desktop computers list` on a computer that does not belong to a school.
lms_desktop_not_joined: 10

# This computer as it sees itself, and the school's computers as the administrator's host sees them.
lms_desktop_self: "{{ (lms_desktop_own_list.stdout | from_json).result.computers | selectattr('local') | first }}"
lms_desktop_members: "{{ (lms_desktop_admin_list.stdout | from_json).result.computers }}"
