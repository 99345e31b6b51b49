"""Stands in for every module of gradescope-utils 0.5, whose runner `pytest_reporter` replaces."""

import functools
from pathlib import Path

SUBMISSION_BASE = "/autograder/submission"
JSONTestRunner = None


def weight(val):
    def decorate(test):
        test.__weight__ = val
        return test

    return decorate


def _label(*_args, **_kwargs):
    return lambda test: test


number = visibility = hide_errors = tags = _label


def _with_setter(test, keyword, attribute):
    @functools.wraps(test)
    def run(*args, **kwargs):
        return test(*args, **kwargs, **{keyword: functools.partial(setattr, run, attribute)})

    return run


def partial_credit(weight, set_weight=weight):
    return lambda test: _with_setter(set_weight(weight)(test), "set_score", "__score__")


def leaderboard(column_name, sort_order="desc"):
    return lambda test: _with_setter(test, "set_leaderboard_value", "__leaderboard_value__")


def check_submitted_files(paths, base=SUBMISSION_BASE):
    return [path for path in paths if not Path(base, path).is_file()]
