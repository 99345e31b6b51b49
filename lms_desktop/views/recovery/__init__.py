"""The list of work that did not arrive. Start with `unsent_work.UnsentWorkDialog`."""
