"""Everything that people read goes through the catalogues, and the catalogues are complete."""

import ast
import dis
import importlib.util
import os
import re
from collections.abc import Iterable, Iterator
from datetime import datetime
from pathlib import Path
from types import CodeType, ModuleType

import pytest

from lms_desktop import translation
from lms_desktop.client.grading.points import parse_points, points_text
from lms_desktop.school import deadlines
from lms_desktop.translation import _, ngettext

ROOT = Path(__file__).parents[1]
PACKAGE = ROOT / "lms_desktop"
WINDOWS = [*sorted((PACKAGE / "views").rglob("*.py")), PACKAGE / "app.py"]
MARKS = {"_", "N_", "ngettext"}
FOR_MACHINES = {"theme.py", "icons.py", "similar.py", "typeset.py"}
"""The style sheet, drawings, a list of English stop words, the names of fonts."""

PROSE = re.compile(r"[A-Za-z]{2}\S* +\S*[A-Za-z]|^&?[A-Z][a-z]+&?[a-z]*[.:!?]?$")
"""Two words, or one that begins with a capital."""
KEYS = "Tab|Home|End|Return|Esc|Enter|Space|Delete|Del|Up|Down|Left|Right"
NO_PROSE = re.compile(rf"(LMS Desktop ?|Factory|Row|{KEYS})$")
"""The program's name, a name of Qt's or of the zone data, keys."""
SHORTCUT = re.compile(r"(Ctrl|Alt|Shift)\+")
FRENCH_SPACE = re.compile(r"(?<![\u00a0\u202f\d(/])[;!?»](?!\w)|(?<![\u00a0\u202f]):(?= |$)|«(?!\u00a0)")


@pytest.fixture(name="french")
def _french() -> Iterator[None]:
    translation.use("fr")
    yield
    translation.use("en")


@pytest.fixture(scope="module", name="strings")
def _strings() -> ModuleType:
    spec = importlib.util.spec_from_file_location("strings_of_the_program", ROOT / "packaging" / "strings.py")
    assert spec is not None
    assert spec.loader is not None
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


def test_the_catalogues_hold_what_the_program_says_and_all_is_translated(strings: ModuleType) -> None:
    assert list(strings.problems()) == []


def test_a_missing_guessed_or_wrong_translation_is_told(strings: ModuleType) -> None:
    template = strings.Catalog(locale="fr")
    wanted = template.add("&Save {name}")
    for said, fuzzy, told in (
        ("", False, "not translated"),
        ("&Enregistrer {name}", True, "fuzzy"),
        ("&Enregistrer {nom}", False, "placeholders"),
        ("Enregistrer {name}", False, "mnemonics"),
    ):
        found = strings.Message("&Save {name}", said, flags=["fuzzy"] if fuzzy else [])
        assert told in " ".join(strings._problems("fr", wanted, found))
    assert not list(strings._problems("fr", wanted, strings.Message("&Save {name}", "&Enregistrer {name}")))


def test_french_keeps_its_spaces_before_double_punctuation(strings: ModuleType) -> None:
    catalog = strings.read(next(path for path in strings.languages() if path.parts[-3] == "fr"))
    texts = [text for message in catalog if message.id for text in strings._texts(message.string)]
    assert len(texts) > 1_000
    assert [text for text in texts if FRENCH_SPACE.search(text) and "`" not in text] == []


def _marked(node: ast.AST, parents: dict[ast.AST, ast.AST]) -> bool:
    """Whether a literal goes to the catalogue, or is for no person: an annotation, a log, a comparison."""
    inner: ast.AST = node
    while inner in parents:
        outer = parents[inner]
        match outer:
            case ast.Call(func=ast.Name(id=name)) if name in MARKS and inner is not outer.func:
                return True
            case ast.Call(func=ast.Attribute(value=ast.Name(id="log"))):
                return True
            case ast.Call(
                func=ast.Attribute(attr="call_exception_handler" | "setStyleSheet" | "setDefaultStyleSheet")
            ):
                return True
            case ast.Compare() | ast.Subscript():
                return True
            case ast.AnnAssign() | ast.arg() if inner is outer.annotation:
                return True
        inner = outer
    return False


def unmarked(source: str) -> Iterator[tuple[int, str]]:
    """The lines and texts of a module's prose that no mark takes to the catalogue."""
    tree = ast.parse(source)
    parents = {child: parent for parent in ast.walk(tree) for child in ast.iter_child_nodes(parent)}
    for node in ast.walk(tree):
        if (
            isinstance(node, ast.Constant)
            and isinstance(text := node.value, str)
            and PROSE.search(text)
            and not NO_PROSE.match(text)
            and not SHORTCUT.match(text)
            and not isinstance(parents[node], ast.Expr)  # a docstring
            and not _marked(node, parents)
        ):
            yield node.lineno, text


def test_nothing_is_said_in_a_window_past_the_catalogue() -> None:
    found = [
        f"{path.relative_to(ROOT)}:{line}: {text!r}"
        for path in WINDOWS
        if path.name not in FOR_MACHINES
        for line, text in unmarked(path.read_text("utf-8"))
    ]
    assert found == [], "these go through _(), N_() or ngettext() of lms_desktop.translation"


@pytest.mark.parametrize(
    "source",
    [
        'button("&Save", "area.save")',
        'self.setText("Not yet")',
        'self.setText(f"{n} items wait")',
        'Column("Name", key)',
        'TEXTS = {1: "Handed in"}',
    ],
)
def test_a_forgotten_mark_is_found(source: str) -> None:
    assert list(unmarked(source))
    assert not list(unmarked('button(_("&Save"), "area.save")\nlog.info("a thing happened")'))


@pytest.fixture(scope="module")
def codes() -> list[CodeType]:
    """The code of each module of the program and of all functions in it, without docstrings."""
    found = [compile(path.read_text("utf-8"), path, "exec", optimize=2) for path in PACKAGE.rglob("*.py")]
    for code in found:
        found += [inner for inner in code.co_consts if isinstance(inner, CodeType)]
    return found


def _texts(constants: Iterable[object]) -> Iterator[str]:
    for constant in constants:
        if isinstance(constant, str):
            yield constant
        elif isinstance(constant, tuple | frozenset):
            yield from _texts(constant)


MACHINES_DO = re.compile(
    r"\bclass (accept|can|decid|did|goes|ha[sdv]|hold|list|need|refus|take|took|to catch)"
    r"|\b(accepted by|caught up with|goes to|machines of|reach(es)?|until|wait for) the class\b"
)
"""To those who teach "the class" is the pupils; the machines are the school's computers."""


def test_the_class_is_the_pupils_never_the_machines(strings: ModuleType, codes: list[CodeType]) -> None:
    for code in codes:  # a node's words too, which pass no catalogue
        for text in _texts(code.co_consts):
            assert not MACHINES_DO.search(text), f"{code.co_filename}: {text}"
    for path in strings.languages():
        for message in strings.read(path):
            english, translated = (
                " ".join(strings._texts(message.id)),
                " ".join(strings._texts(message.string)),
            )
            assert ("class" in english) >= bool(re.search(r"\bclasses?\b", translated)), english


def test_nobody_reads_a_variable_that_hides_the_mark(codes: list[CodeType]) -> None:
    found = [
        f"{code.co_filename}:{code.co_firstlineno}"
        for code in codes
        if "_" in code.co_cellvars
        or ("_" in code.co_varnames and any(_reads(step, "_") for step in dis.get_instructions(code)))
    ]
    assert found == [], "_ is local there, so that _() fails: name what is not used otherwise"


def _reads(step: dis.Instruction, name: str) -> bool:
    names = step.argval if isinstance(step.argval, tuple) else (step.argval,)
    # Since 3.12 a comprehension saves by LOAD_FAST_AND_CLEAR what its own variables hide.
    return step.opname.startswith("LOAD_FAST") and step.opname != "LOAD_FAST_AND_CLEAR" and name in names


@pytest.mark.parametrize("tag", ["fr", "fr-CA", "fr_FR.UTF-8", "FR@euro"])
def test_a_language_is_spoken_by_any_of_its_tags(tag: str) -> None:
    try:
        assert translation.use(tag) == "fr"
        assert translation.current() == "fr"
        assert _("Student") == "Étudiant"
        assert _("") == ""
        assert _("No catalogue has this.") == "No catalogue has this."
    finally:
        translation.use("en")
    assert _("Student") == "Student"


@pytest.mark.parametrize("tag", ["en", "en-GB", "tlh", "", "C.UTF-8", "../../fr"])
def test_a_language_that_is_not_on_offer_is_answered_in_english(tag: str) -> None:
    assert translation.use(tag) == "en"


@pytest.mark.parametrize(
    ("variables", "tag"),
    [
        ({"LANG": "fr_FR.UTF-8"}, "fr"),
        ({"LANG": "en_US.UTF-8", "LANGUAGE": "fr:en"}, "fr"),
        ({"LANG": "fr_FR.UTF-8", "LC_ALL": "C"}, "en"),
        ({}, "fr" if os.name == "nt" else "en"),
    ],
)
def test_a_terminal_speaks_by_its_environment_or_as_windows_does(
    variables: dict[str, str], tag: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("lms_desktop.windows.language.language", lambda: "fr_CA")
    for name in ("LANGUAGE", "LC_ALL", "LC_MESSAGES", "LANG"):
        monkeypatch.delenv(name, raising=False)
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    try:
        assert translation.use_environment() == tag
    finally:
        translation.use("en")


@pytest.mark.usefixtures("french")
def test_french_counts_dates_and_numbers_as_the_french_do() -> None:
    assert ngettext("{n} day", "{n} days", 0).format(n=0) == "0 jour"
    assert ngettext("{n} day", "{n} days", 2).format(n=2) == "2 jours"
    assert deadlines.short_date(datetime(2026, 5, 1)) == "ven. 1er mai 2026"
    assert deadlines.long_date(datetime(2026, 11, 22)) == "dimanche 22 novembre 2026"
    due = deadlines.from_local(datetime(2026, 3, 30, 23, 59), "Europe/Paris")
    assert deadlines.clock_text(due, "Europe/Paris") == "lun. 30 mars 2026, 23:59 (Europe/Paris, UTC+02:00)"
    assert points_text(750) == "7,5"
    assert translation.decimal(1.25) == "1,2"
    assert parse_points("7,5", maximum=1000) == parse_points("7.5", maximum=1000) == 750
