"""Accounts, staff, devices and recovery kits."""
