"""The audit log and the dialogs that erase data."""
