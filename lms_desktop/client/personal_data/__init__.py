"""Exports what the school holds about one student, as an archive that needs only a browser."""
