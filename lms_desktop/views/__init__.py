"""The desktop app's user interface, built with Qt Widgets.

Views display data and collect input. They read and write through `client`, and use the types of `school`.
They hold no keys and open no sockets.

`shell` has the main window, `screen` the base class of pages and `widgets` the reusable controls. `viewer`
displays files and `editor` edits rich text. Most other packages hold the screens of one feature.

Two terms appear everywhere. A route (`screen.page.Route`) is the address of a page, like a URL. A tone is the
name of a theme colour, such as "success", "warning" or "danger".

Start with `screen.page.Page`, then read a small page such as `courses.course_list.CoursesPage`.
"""

import builtins


def load_qt() -> None:
    """Import Qt without letting PySide replace `builtins.__import__`.

    PySide installs a hook that scans the source of every later import for `__feature__`, which this app
    does not use. A frozen build has no source, and searching for it is slow on Windows. See
    findings/pyside_import_reads_sources.sh.
    """
    original_import = builtins.__import__
    import PySide6.QtCore  # noqa: F401

    builtins.__import__ = original_import
