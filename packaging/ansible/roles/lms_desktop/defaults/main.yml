# The inventory's groups lms_storage and lms_gpu_hosts decide the roles. A host outside a group loses that role.

# The version in the packages' file names, such as 0.5.0-1. Required.
lms_desktop_version: ""
lms_desktop_architecture: amd64
# The folder on the control node that has the packages.
lms_desktop_package_folder: "{{ playbook_dir }}/.."
# Add-ons for this host: lms-desktop-gpu, or none.
lms_desktop_addons: []
# Whether a host that joins lms_gpu_hosts downloads the language model SmolLM3 from Hugging Face.
# That is 1.9 GB, or 6.2 GB with the GPU add-on and a graphics card that holds it.
lms_desktop_download_model: true

# An administrator of the school. Needed only to join or remove a computer, or to change its roles.
# Keep the passphrase in Ansible Vault.
lms_desktop_admin_username: ""
lms_desktop_admin_passphrase: ""
# The member of the school on which the administrator signs in. No other host receives the passphrase.
lms_desktop_admin_host: "{{ groups['lms_storage'] | first }}"

# A computer to remove from the school, as a name or as id:N, or a list of them.
lms_desktop_remove: []

# How long a computer may take to reach the school, and then to copy its records and files.
lms_desktop_connect_timeout_s: 120
lms_desktop_sync_timeout_s: 3600

# Whether this host writes metrics every minute, and the folder of node_exporter's textfile collector.
lms_desktop_metrics: "{{ 'lms_storage' in group_names }}"
lms_desktop_metrics_folder: /var/lib/prometheus/node-exporter
