"""Reviewing and restoring the changes that were lost in a disaster recovery.

A recovery can continue from a log that lacks the latest changes. `lost_changes.LostChangesDialog` lists those
changes for their author, who restores or discards them.
"""
