"""The screens for term grades and report cards."""
