"""The node's side of backups: the schedule, the backup subprocess, and the snapshot that it reads."""
