"""A three-node demo school on one computer, run interactively or as a headless scenario.

Start with `school.DemoSchool`, which runs real node processes (`nodes`) and creates the accounts.
`scenario.DemoScenario` is the headless run, which checks each step. The interactive demo opens the window in
`launcher` on a `week_six.WeekSixSchool`, whose sample data is in `content`. The entry point is
`lms_desktop.cli.demo`.
"""
