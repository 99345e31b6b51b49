"""Attendance records."""
