"""Roster import: `files` reads tables, `rows` interprets them, `plan` compares and `importer` applies."""
