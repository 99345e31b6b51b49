"""Screens shown without an active session: first-run setup, sign-in and the lock screen.

Start with `signin.SignInView`. `welcome.WelcomeView` offers to create, join or repair a school. These views
emit signals, and `views.shell.window` and `views.shell.first_run` do the work.
"""
