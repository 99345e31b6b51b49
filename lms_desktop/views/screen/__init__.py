"""The base class of pages, their shared context, and state that outlives a page.

Start with `page`: a `Route` is the address of a page, a `Page` loads its data and reloads it after changes,
and `PageContext` gives it the user's session and the window's services. `autosave` keeps unsent form input on
this computer. `item_routes` and `student_links` build routes to course items and students.
"""
