"""Wire messages between apps, nodes and the tutor worker. Both ends import the same records."""
