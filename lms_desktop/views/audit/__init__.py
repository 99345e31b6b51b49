"""The administrator's audit log, and the dialogs that permanently erase data.

Start with `audit.AuditPage`, which filters and exports the log. `erasure` has the dialogs that erase one
entry, one person or the students who have left, and the dialog that sets the retention period.
"""
