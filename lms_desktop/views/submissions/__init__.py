"""Student screens for submitting work and viewing receipts and grades."""
