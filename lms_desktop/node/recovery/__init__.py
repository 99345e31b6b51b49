"""Recovery from disk rollbacks and corruption, restores from backup, and disaster recovery.

- `boot_monitor`: detects that this machine's disk was cloned or reverted to an earlier image. Start here.
- `rollback_check`, `majority_rollback`: handle the case in which most voters were reverted together.
- `rebuild`: downloads the log again when the local ledger is corrupt.
- `restore`, `disaster_recovery`: restart the school from a backup or from one surviving machine. Both begin a
  new epoch, which keeps the new history apart from the abandoned one.
- `notices`, `archive`: tell the other machines about a new epoch, and set their old data aside.
"""
