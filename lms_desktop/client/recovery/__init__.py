"""Reviewing and restoring the changes that a disaster recovery lost.

A recovery continues from one computer's log, which may lack the school's latest commands. Those commands are
called orphans. Start with `lost_changes`, which shows each orphan to its author as a `LostChange`. Once the
author confirms it, `restorer` signs a new command with the same effect.

`held_changes` does the same for the changes that staff signed with a key that is no longer valid.
`rejected_changes` sends rejected work again.
`unsent_work` lists these with all other work that did not arrive.
"""
