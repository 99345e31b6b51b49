"""Administration of the school's computers, which form its cluster.

Start with `setup`, which creates or joins a school, and `machines`, which loads the `MachinesOverview` and
changes machines' roles. `backup` makes backups, and `repair` brings a school back from them and from the
machines that are left. `diagnostics` runs health checks, `updates` tracks a software update, and
`language_models` manages the tutor's models.
"""
