"""Platform-specific troubleshooting hints. Translate them with `_` at the point of use."""

import os

from lms_desktop.i18n import N_

if os.name == "nt":
    START_SERVICE = N_("Run “Start-Service lms-desktop” as an administrator, or open the app.")
    GRANT_BACKUP_ACCESS = N_("Give this account access to the folder under Properties > Security.")
    GRANT_BACKUP_WRITE_ACCESS = GRANT_BACKUP_ACCESS
    SERVICE_PATH_LIMITS = N_(
        "Use a network path (\\\\SERVER\\SHARE). The background service cannot use mapped drives."
    )
    FIX_PERMISSIONS = N_("Repair LMS Desktop under Settings > Apps to restrict access to {names} in {path}.")
else:
    START_SERVICE = N_("Run “systemctl start lms-desktop”, or open the app.")
    GRANT_BACKUP_ACCESS = N_(
        "Give this account access. For backups made on another computer, run “chmod -R a+rX FOLDER” as root."
    )
    GRANT_BACKUP_WRITE_ACCESS = N_(
        "Run “chown -R lms-desktop FOLDER” as root, or mount a FAT drive or a Windows share with the options "
        "“rw,uid=lms-desktop”."
    )
    SERVICE_PATH_LIMITS = N_(
        "The background service cannot access home folders or drives mounted from the desktop. For such a "
        "drive, choose “Back up to a USB stick” in the app."
    )
    FIX_PERMISSIONS = N_("Run “chmod 600” on {names} in {path}.")
