"""Values that are replicated outside the log. `files.local_autosaves` keeps those of one computer."""
