"""LMS Desktop: a learning management system for a computer lab that has no server."""

__version__ = "0.2.0"
