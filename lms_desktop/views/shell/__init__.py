"""The main window and the application shell: header, sidebar, inbox, settings and screen locking."""
