"""The dialogs in which administrators manage classes and staff enrol them."""
