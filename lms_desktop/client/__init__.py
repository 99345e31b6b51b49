"""Client library used by the app: the user session, the node connection and the actions of each feature."""
