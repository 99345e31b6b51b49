"""The `lms-desktop` command, with one module per subcommand."""
