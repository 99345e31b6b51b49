"""Client API for the dashboard, the inbox and global search."""
