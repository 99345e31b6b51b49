"""The pages on which administrators manage the school's computers and backups.

Start with `machines.MachinesPage`, which shows each computer's role and status. `machine_dialogs` has the
dialogs for provisioning and disaster recovery, and `language_models` chooses the tutor's model.
`backup.BackupPage` schedules and lists backups.
"""
