"""The page's screens: functions that return `elements`, and the actions that those name."""
