"""Course pages and the dialogs that staff use to manage a course."""
