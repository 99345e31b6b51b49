"""Encrypted, incremental off-site backups: their format, writer and reader.

Start with `format`: a backup is a signed index of encrypted parts, which successive backups share.
`writer.write_backup` adds a backup to a folder, `folder` lists and verifies backups, and `reader` reads one
despite damage. This package does not depend on the node, which schedules backups in `node.backup`.
"""
