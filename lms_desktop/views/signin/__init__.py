"""Screens shown without an active session: first-run setup, restore, sign-in and the lock screen.

Start with `signin.SignInView`. `welcome.WelcomeView` offers to create or join a school, and
`restore.RestoreView` to restore one from a backup. These views emit signals, and `views.shell.window` and
`views.shell.first_run` do the work.
"""
