"""The ledger: the replicated state machine that applies committed entries to the school's tables.

Start with `ledger.Ledger.apply`. It checks each command with `signatures`, detects duplicates with
`client_sessions`, and then runs the command's rule from `school`. `erasure` removes purged content from the
log. The rest of the node reads the resulting state through `view.LedgerView`.
"""

from lms_desktop.school import registry  # noqa: F401  # registers every command's rules
