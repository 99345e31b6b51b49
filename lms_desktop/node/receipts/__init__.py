"""Receipts: a Raft voter's signed statement that a student's submission was accepted at a given time.

Start with `service.ReceiptService`, which signs, fetches and verifies receipts. If a disaster recovery loses
a submission, `claimer.ReceiptClaimer` presents its receipt, so that the work keeps its original time.
"""
