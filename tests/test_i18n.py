"""All user-facing text is marked for translation, and the catalogues are valid."""

import ast
import dis
import os
import re
import subprocess
import sys
from collections.abc import Iterable, Iterator
from datetime import datetime
from pathlib import Path
from types import CodeType

import pytest
import strings
from babel.messages.catalog import Catalog, Message

from lms_desktop import i18n
from lms_desktop.client.grading.points import format_points, parse_points
from lms_desktop.i18n import _, ngettext
from lms_desktop.school import deadlines
from lms_desktop.text.bidi import LRI, PDI, isolate

ROOT = Path(__file__).parents[1]
PACKAGE = ROOT / "lms_desktop"
UI_MODULES = [*sorted((PACKAGE / "views").rglob("*.py")), PACKAGE / "app.py"]
UI_MODULES += sorted((PACKAGE / "demo/launcher").glob("*.py"))
UI_MODULES += sorted((PACKAGE / "web/screens").glob("*.py"))
GETTEXT_FUNCTIONS = {"_", "N_", "ngettext", "pgettext"}
EXEMPT_FILES = {"theme.py", "icons.py"}
"""These contain style sheets, icons and font names."""

PROSE = re.compile(r"[A-Za-z]{2}\S* +\S*[A-Za-z]|^&?[A-Z][a-z]+&?[a-z]*[.:!?]?$")
"""Two words, or one that begins with a capital."""
KEYS = "Tab|Home|End|Return|Esc|Enter|Space|Delete|Del|Up|Down|Left|Right"
NO_PROSE = re.compile(rf"(LMS Desktop ?|Factory|Row|Python|Java|<meta [^<>]*>|{KEYS})$")
"""The product name, Qt and time zone identifiers, programming languages, markup and key names."""
SHORTCUT = re.compile(r"(Ctrl|Alt|Shift)\+")
FRENCH_SPACE = re.compile(r"(?<![\u00a0\u202f\d(/])[;!?»](?!\w)|(?<![\u00a0\u202f]):(?= |$)|«(?!\u00a0)")


@pytest.fixture(name="french")
def _french() -> Iterator[None]:
    i18n.set_language("fr")
    yield
    i18n.set_language("en")


@pytest.mark.lint
def test_catalogues_are_valid() -> None:
    assert list(strings.problems()) == []


def test_every_language_has_a_catalogue() -> None:
    assert {path.parts[-3] for path in strings.languages()} == set(i18n.available_languages()) - {"en"}


@pytest.mark.lint
@pytest.mark.parametrize("path", list(strings.languages()), ids=lambda path: path.parts[-3])
def test_publishing_and_releasing_have_different_words(path: Path) -> None:
    glossary = strings.read_glossary(path.parts[-3])
    assert set(glossary["publish"]).isdisjoint(glossary["release"])
    for message in strings.read(path):
        english, translated = (
            re.sub(r"&|\{.*?\}", "", " ".join(strings._texts(texts))).lower()
            for texts in (message.id, message.string)
        )
        if "releas" in english and "publi" not in english:
            assert not any(stem in translated for stem in glossary["publish"]), english


def test_an_english_name_does_not_reverse_an_arabic_label() -> None:
    with i18n.override_language("ar"):
        text = _("{category} (weight {weight})").format(category="In class", weight="15%")
    assert f"{LRI}In class{PDI}" in isolate(text, in_rtl=True)


DAYS = ("{n} day", "{n} days")


@pytest.mark.parametrize(
    ("tag", "source", "translation", "expected"),
    [
        ("es", "&Save {name}", "&Guardar {name}", ""),
        ("es", "&Save {name}", "&Guardar {nombre}", "has different placeholders"),
        ("es", "&Save {name}", "&Guardar", "has different placeholders"),
        ("es", "&Save {name}", "&Guardar {name:d}", "has different placeholders"),
        ("es", "&Save {name}", "&Guardar {name", "has an unmatched brace"),
        ("es", "&Save {name}", "Guardar {name}", "has a different number of mnemonics (&)"),
        ("es", "Save all your work", "Save all your work", "is a copy of the English"),
        ("es", "{name}: {size} MB", "{name}: {size} MB", ""),
        ("es", "My c&ourses", "Mis cu&rsos", ""),
        ("es", "Open {course}", "Abrir {course}", ""),
        ("es", "My courses", "Mis materias", "does not use the glossary's term for “course”"),
        ("ar", DAYS, ("{n} يوم", "{n} أيام"), "needs 6 plural forms"),
        ("ar", DAYS, ("{n} يوم", "يوم", "يومان", "{n} أيام", "{n} يومًا", "{n} يوم"), ""),
        (
            "ar",
            DAYS,
            ("{n} يوم", "يوم", "يومان", "أيام", "{n} يومًا", "{n} يوم"),
            "has different placeholders",
        ),
        ("ar", ("A day", "{n} days"), ("يوم",) * 5 + ("{n} يوم",), "has different placeholders"),
    ],
)
def test_faulty_translation_is_reported(
    tag: str, source: str | tuple[str, str], translation: str | tuple[str, ...], expected: str
) -> None:
    message = Message(source, translation)
    problems = strings.check_message(message, Catalog(locale=tag), {"course": ["curso"]})
    assert next(problems, "").partition(":")[0] == expected


def test_only_a_release_needs_translations_and_only_of_student_strings(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    files = {
        "lms_desktop/submit.py": '_("New")\n_("Shared")\n_("Unsure")\n_("Done")',
        "lms_desktop/grading.py": '_("Shared")\n_("Release")',
        "staff-modules.txt": "/grading.py",
        "es/glossary.csv": "english,translation,stems,source",
        "es/LC_MESSAGES/messages.po": 'msgid "Done"\nmsgstr "Listo"\n\n#, fuzzy\nmsgid "Unsure"\nmsgstr "No"',
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text + "\n")
    monkeypatch.setattr(strings, "ROOT", tmp_path)
    monkeypatch.setattr(strings, "TRANSLATIONS", tmp_path)
    assert list(strings.problems()) == []
    missing = [f"es: “{text}” is not translated." for text in ("New", "Shared", "Unsure")]
    assert sorted(strings.problems(release=True)) == missing


@pytest.mark.parametrize("tag", i18n.available_languages())
def test_translated_date_patterns_show_the_day_and_the_year(tag: str) -> None:
    i18n.set_language(tag)
    try:
        for format_date in (i18n.format_short_date, i18n.format_long_date, i18n.format_formal_date):
            assert re.findall(r"\d+", format_date(datetime(2026, 5, 1))) == ["1", "2026"]
        for format_date in (i18n.format_short_date, i18n.format_long_date):
            assert re.findall(r"\d+", format_date(datetime(2026, 5, 23), year=False)) == ["23"]
    finally:
        i18n.set_language("en")


@pytest.mark.lint
def test_french_has_no_break_spaces_before_double_punctuation() -> None:
    catalog = strings.read(next(path for path in strings.languages() if path.parts[-3] == "fr"))
    texts = [text for message in catalog if message.id for text in strings._texts(message.string)]
    assert len(texts) > 1_000
    assert [text for text in texts if FRENCH_SPACE.search(text) and "`" not in text] == []


def _marked(node: ast.AST, parents: dict[ast.AST, ast.AST]) -> bool:
    """Return whether a literal is marked for translation or is not user-facing."""
    inner: ast.AST = node
    while inner in parents:
        outer = parents[inner]
        match outer:
            case ast.Call(func=ast.Name(id=name)) if name in GETTEXT_FUNCTIONS and inner is not outer.func:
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
    """Yield (line, text) for each prose literal that is not marked for translation."""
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


@pytest.mark.lint
def test_all_ui_strings_are_marked_for_translation() -> None:
    offenders = [
        f"{path.relative_to(ROOT)}:{line}: {text!r}"
        for path in UI_MODULES
        if path.name not in EXEMPT_FILES
        for line, text in unmarked(path.read_text("utf-8"))
    ]
    assert offenders == [], "wrap these in _(), N_() or ngettext()"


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
def test_unmarked_string_is_detected(source: str) -> None:
    assert list(unmarked(source))
    assert not list(unmarked('button(_("&Save"), "area.save")\nlog.info("a thing happened")'))


@pytest.fixture(scope="module")
def codes() -> list[CodeType]:
    """The code objects of all modules and functions in the package, without docstrings."""
    code_objects = [
        compile(path.read_text("utf-8"), path, "exec", optimize=2) for path in PACKAGE.rglob("*.py")
    ]
    for code in code_objects:
        code_objects += [inner for inner in code.co_consts if isinstance(inner, CodeType)]
    return code_objects


def _texts(constants: Iterable[object]) -> Iterator[str]:
    for constant in constants:
        if isinstance(constant, str):
            yield constant
        elif isinstance(constant, tuple | frozenset):
            yield from _texts(constant)


CLASS_AS_CLUSTER = re.compile(
    r"\bclass (accept|can|decid|did|goes|ha[sdv]|hold|list|need|refus|take|took|to catch)"
    r"|\b(accepted by|caught up with|goes to|machines of|reach(es)?|until|wait for) the class\b"
)
"""To instructors, "the class" means the students, so it must not refer to the cluster."""


@pytest.mark.lint
def test_the_word_class_never_refers_to_the_cluster(codes: list[CodeType]) -> None:
    for code in codes:  # includes untranslated messages
        for text in _texts(code.co_consts):
            assert not CLASS_AS_CLUSTER.search(text), f"{code.co_filename}: {text}"
    for path in strings.languages():
        for message in strings.read(path):
            english, translated = (
                " ".join(strings._texts(message.id)),
                " ".join(strings._texts(message.string)),
            )
            assert ("class" in english.lower()) >= bool(re.search(r"\bclasses?\b", translated)), english


@pytest.mark.lint
def test_no_local_variable_shadows_gettext(codes: list[CodeType]) -> None:
    offenders = [
        f"{code.co_filename}:{code.co_firstlineno}"
        for code in codes
        if "_" in code.co_cellvars
        or (
            "_" in code.co_varnames
            and any(_reads(instruction, "_") for instruction in dis.get_instructions(code))
        )
    ]
    assert offenders == [], "a local variable named _ shadows the gettext function"


def _reads(instruction: dis.Instruction, name: str) -> bool:
    names = instruction.argval if isinstance(instruction.argval, tuple) else (instruction.argval,)
    # Since Python 3.12, inlined comprehensions save shadowed variables with LOAD_FAST_AND_CLEAR.
    return (
        instruction.opname.startswith("LOAD_FAST")
        and instruction.opname != "LOAD_FAST_AND_CLEAR"
        and name in names
    )


@pytest.mark.parametrize("tag", ["fr", "fr-CA", "fr_FR.UTF-8", "FR@euro"])
def test_language_is_selected_by_any_locale_form(tag: str) -> None:
    try:
        assert i18n.set_language(tag) == "fr"
        assert i18n.current_language() == "fr"
        assert _("Student") == "Élève"
        assert _("") == ""
        assert _("No catalogue has this.") == "No catalogue has this."
    finally:
        i18n.set_language("en")
    assert _("Student") == "Student"


@pytest.mark.parametrize("tag", ["en", "en-GB", "tlh", "", "C.UTF-8", "../../fr"])
def test_unsupported_language_falls_back_to_english(tag: str) -> None:
    assert i18n.set_language(tag) == "en"


@pytest.mark.parametrize(
    ("variables", "tag"),
    [
        ({"LANG": "fr_FR.UTF-8"}, "fr"),
        ({"LANG": "en_US.UTF-8", "LANGUAGE": "fr:en"}, "fr"),
        ({"LANG": "fr_FR.UTF-8", "LC_ALL": "C"}, "en"),
        ({}, "fr" if os.name == "nt" else "en"),
    ],
)
def test_language_is_taken_from_the_environment_or_windows(
    variables: dict[str, str], tag: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("lms_desktop.i18n._windows_ui_language", lambda: "fr_CA")
    for name in ("LANGUAGE", "LC_ALL", "LC_MESSAGES", "LANG"):
        monkeypatch.delenv(name, raising=False)
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    try:
        assert i18n.set_language_from_environment() == tag
    finally:
        i18n.set_language("en")


@pytest.mark.usefixtures("french")
def test_french_plurals_dates_and_numbers() -> None:
    assert ngettext("{n} day", "{n} days", 0).format(n=0) == "0 jour"
    assert ngettext("{n} day", "{n} days", 2).format(n=2) == "2 jours"
    assert i18n.format_short_date(datetime(2026, 5, 1)) == "ven. 1er mai 2026"
    assert i18n.format_long_date(datetime(2026, 11, 22)) == "dimanche 22 novembre 2026"
    due = deadlines.from_local(datetime(2026, 3, 30, 23, 59), "Europe/Paris")
    assert (
        deadlines.format_time_with_zone(due, "Europe/Paris")
        == "lun. 30 mars 2026, 23:59 (Europe/Paris, UTC+02:00)"
    )
    assert format_points(750) == "7,5"
    assert i18n.format_decimal(1.25) == "1,2"
    assert parse_points("7,5", maximum=1000) == parse_points("7.5", maximum=1000) == 750


def test_invalid_tz_variable_does_not_break_formatting() -> None:
    script = (
        "import datetime; from lms_desktop import i18n; "
        "print(i18n.format_integer(2000), i18n.format_short_date(datetime.date(2025, 10, 3)))"
    )
    output = subprocess.check_output(
        [sys.executable, "-c", script], env={**os.environ, "TZ": "Europe"}, text=True
    )
    assert output.strip() == "2,000 Fri 3 Oct 2025"
