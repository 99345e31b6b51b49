"""The main window and the application shell: header, sidebar, inbox, settings and screen locking.

Start with `window.AppWindow`, which switches between first-run setup, sign-in, the lock screen and
`shell.Shell`. The shell surrounds the current page while a user is signed in, and handles navigation.
`sidebar` maps route names to page classes, and `event_loop` runs asyncio on Qt's event loop.
"""
