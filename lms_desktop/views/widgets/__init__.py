"""Reusable UI building blocks: theme, layouts, tables, dialogs, notifications and formatting."""
