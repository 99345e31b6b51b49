"""Content-addressed file storage: the local blob store and downloads from peers."""
