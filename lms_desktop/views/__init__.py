"""The Qt Widgets user interface. It uses `client` and `school`, holds no keys and opens no sockets."""

import builtins


def load_qt() -> None:
    """Import Qt without letting PySide replace `builtins.__import__`.

    PySide 6.11 installs a hook that scans the source of every later import for `__feature__`, which this app
    does not use. A frozen build has no source, and searching for it is slow on Windows.
    """
    original_import = builtins.__import__
    import PySide6.QtCore  # noqa: F401

    builtins.__import__ = original_import
