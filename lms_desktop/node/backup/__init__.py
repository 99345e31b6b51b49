"""The node's side of backups: the schedule, the backup subprocess, and the snapshot that it reads.

Start with `scheduler.BackupScheduler`, which runs a `job.BackupJob` when the `plan` says that a backup is
due. The subprocess reads the data folder through `source` and `values`. `last_backup` tells other machines
when a backup last succeeded. The file format is in `lms_desktop.backup`.
"""
