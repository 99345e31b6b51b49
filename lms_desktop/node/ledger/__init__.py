"""The ledger: the replicated state machine that applies committed entries to the school's tables."""

from lms_desktop.school import registry  # noqa: F401  # registers every command's rules
