"""Support for restoring the commands that a disaster recovery lost.

A recovery can resume from an older copy of the log. The commands that this copy lacks are called orphans.
`orphans.replacement_client_session` derives the ID under which an author signs an orphan again, so that no
orphan is restored twice. `node.outbox.orphans` finds the orphans.
"""
