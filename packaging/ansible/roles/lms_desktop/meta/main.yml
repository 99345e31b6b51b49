galaxy_info:
  role_name: lms_desktop
  author: LMS Desktop contributors
  description: Installs LMS Desktop, joins the school and sets each computer's roles
  license: Apache-2.0
  min_ansible_version: "2.14"
  platforms:
    - name: Debian
      versions: [bookworm]
