"""Recovery from disk rollbacks and corruption, and the repair of a school.

- `boot_monitor`: detects that this machine's disk was cloned or reverted to an earlier image. Start here.
- `rollback_check`, `majority_rollback`: handle the case in which most voters were reverted together.
- `rebuild`: downloads the log again when the local ledger is corrupt.
- `repair`: repairs the school from backups and machines (`search`, `sources`, `pool`). Without a quorum it
  begins a new epoch (`installation`), which keeps the new history apart from any abandoned one.
- `unproven`: finds work and erasures in the entries that a repair does not continue.
- `notices`, `archive`: tell the other machines about a new epoch, and set their old data aside.
- `expiry`: deletes the data that was set aside, which erasures cannot reach.
"""
