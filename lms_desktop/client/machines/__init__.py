"""Administration of the school's computers, which form its cluster.

Start with `setup`, which creates or joins a school, and `machines`, which loads the `MachinesOverview` and
changes machines' roles. `backup` and `restore` handle backups, and `disaster_recovery` restarts a school that
has permanently lost its quorum. `diagnostics` runs health checks, `updates` tracks a software update, and
`language_models` manages the tutor's models.
"""
