"""The screens of the students' web page, and the actions that their buttons and forms call.

A screen is a function that takes the `App` and returns a tree of `web.elements.Element`. An action can return
an `Effect`, such as a message or a move to another screen. Start with `shell`, which routes addresses to
screens. `announcements` is a short example of a screen.
"""
