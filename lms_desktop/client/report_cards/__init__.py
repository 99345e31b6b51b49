"""Issuing term grades, and signing, releasing and checking report cards."""
