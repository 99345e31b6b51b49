"""The `lms-desktop` command, with one module per subcommand.

Start with `main`, which lists the subcommands and imports only the one that was asked for. Each subcommand's
module parses its own arguments and has a `main` function that returns the exit status. `signed_in` and
`reporting` provide the sign-in, JSON output and exit statuses that commands such as `roster` and `export`
share.
"""
