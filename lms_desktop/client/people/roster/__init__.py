"""Roster import: `files` reads, `rows` interprets, `comparison` plans the changes, `importer` applies."""
