"""Client API for user accounts and roster import."""
