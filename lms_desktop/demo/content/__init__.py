"""The demo school's people, courses and work. It is all written through the client API."""
