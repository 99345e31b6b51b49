"""Student submissions: selecting and submitting files, receipts and submission history."""
