"""Scripted apps that run in a process of their own, so that tests can kill them."""
