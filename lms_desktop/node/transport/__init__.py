"""ZeroMQ networking: authentication, connections between peers, and the local API for the app."""
