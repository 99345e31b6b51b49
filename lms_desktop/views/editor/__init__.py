"""The visual editor for pages, instructions, announcements and questions."""
