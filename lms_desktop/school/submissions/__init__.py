"""Submissions, their status and their receipts.

- `submissions`: the `Submission` command and its rule. Start here.
- `submission_status`: each student's current submission and grade (`SubmissionStatusRow`).
- `receipt_verification`: checks the signed proof that a submission was accepted.
- `rejected_work`: keeps rejected submissions, so that staff can still accept them.
- `arrivals`, `attempt_times`: the times that decide whether work from home and quiz attempts are late.
"""
