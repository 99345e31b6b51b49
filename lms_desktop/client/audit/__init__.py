"""The audit log, notices about rejected commands, and the erasure of personal data.

Start with `audit`, which pages through the log of accepted and rejected commands. A command that waited
offline can be rejected long after it was written, so `rejections` builds a `RejectionNotice` for its author,
and `rejected_text` recovers what they typed. `erasure` permanently removes a person's data, and `retention`
does so for the students who left longer ago than the school's retention period.
"""
