"""The links, commands and paths in the documentation are valid."""

import importlib.util
import re
import subprocess
import sys
from collections.abc import Iterator
from functools import cache
from operator import attrgetter
from pathlib import Path

import pytest

from lms_desktop.cli import main

pytestmark = pytest.mark.lint

ROOT = Path(__file__).parents[1]
DOCUMENTS = [
    *sorted(ROOT.glob("*.md")),
    *sorted(ROOT.glob("docs/**/*.md")),
    ROOT / "resources" / "README.md",
    ROOT / "findings" / "README.md",
]
SUBCOMMANDS = set(main.SUBCOMMANDS)
BOOTSTRAP = (ROOT / "packaging" / "bootstrap.py").read_text("utf-8")


def name(document: Path) -> str:
    return document.relative_to(ROOT).as_posix()


@cache
def read_sources() -> dict[Path, str]:
    """Return the text of each source file that may refer to the documentation."""
    patterns = (
        "lms_desktop/**/*.py",
        "packaging/**/*.py",
        "tests/**/*.py",
        "resources/formulas/*.js",
        "resources/web/*.js",
    )
    return {path: path.read_text("utf-8") for pattern in patterns for path in ROOT.glob(pattern)}


def commands(text: str) -> Iterator[list[str]]:
    """Yield the words of every line in a code block and of every inline code span."""
    blocks = re.findall(r"^```\w*\n(.*?)^```", text, re.DOTALL | re.MULTILINE)
    for block in blocks:
        yield from (line.split() for line in block.splitlines() if line.strip())
    rest = re.sub(r"^```.*?^```", "", text, flags=re.DOTALL | re.MULTILINE)
    yield from (span.split() for span in re.findall(r"`([^`]+)`", rest) if span.strip())


def anchors(document: Path) -> set[str]:
    """Return the anchors of a document's headings, as GitHub makes them."""
    headings = re.findall(r"^#+ (.+)$", document.read_text("utf-8"), re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


@pytest.mark.parametrize("document", DOCUMENTS, ids=name)
def test_links_resolve(document: Path) -> None:
    text = re.sub(r"`[^`\n]+`", "", document.read_text("utf-8"))  # Code spans hold examples, not links.
    for target in re.findall(r"\]\(([^)\s]+)\)", text) + re.findall(r'src(?:set)?="([^"]+)"', text):
        if target.startswith(("http://", "https://", "mailto:")):
            continue
        path, _, anchor = target.partition("#")
        file = (document.parent / path).resolve() if path else document
        assert file.exists(), f"{name(document)} links to {target}"
        if anchor:
            assert anchor in anchors(file), f"{name(document)} links to {target}"


@pytest.mark.parametrize("document", DOCUMENTS, ids=name)
def test_commands_exist(document: Path) -> None:
    for words in commands(document.read_text("utf-8")):
        context = f"{name(document)}: {' '.join(words)}"
        program, arguments = words[0], words[1:]
        if program == "lms-desktop" and arguments and arguments[0][0].islower():
            assert arguments[0] in SUBCOMMANDS, context
        if any(word.endswith("bootstrap.py") for word in words[:2]):
            position = next(index for index, word in enumerate(words) if word.endswith("bootstrap.py"))
            if position + 1 < len(words):
                assert f'"{words[position + 1]}"' in BOOTSTRAP, context
        if "-m" in arguments and "python" in program and arguments[arguments.index("-m") + 1 :]:
            module = arguments[arguments.index("-m") + 1]
            assert importlib.util.find_spec(module) is not None, context
        for word in words:
            if re.fullmatch(r"(lms_desktop|tests|packaging|resources)/[\w./-]+", word):
                assert (ROOT / word).exists(), context


@pytest.mark.parametrize("document", DOCUMENTS, ids=name)
def test_referenced_modules_exist(document: Path) -> None:
    """Paths may be relative to the package, as in `node/raft/core.py`."""
    for path in re.findall(r"`([\w/]+/\w+\.py)`", document.read_text("utf-8")):
        candidates = (ROOT / path, ROOT / "lms_desktop" / path, document.parent / path)
        assert any(candidate.exists() for candidate in candidates), f"{name(document)} names {path}"


@pytest.mark.parametrize("document", DOCUMENTS, ids=name)
def test_named_tests_exist(document: Path) -> None:
    """Paths may be relative to `tests/`."""
    for path, test in re.findall(r"`(?:tests/)?([\w/]+\.py)::(\w+)`", document.read_text("utf-8")):
        source = (ROOT / "tests" / path).read_text("utf-8")
        is_defined = re.search(rf"^(async )?def {test}\(", source, re.MULTILINE)
        assert is_defined, f"{name(document)} names {path}::{test}"


def test_every_claim_names_a_test() -> None:
    text = (ROOT / "docs" / "claims.md").read_text("utf-8")
    rows = re.findall(r"^\| (?!Claim \|)(.+) \| (.*) \|$", text, re.MULTILINE)
    assert rows
    for claim, tests in rows:
        for test in tests.split("<br>"):
            assert re.fullmatch(r"`[\w/]+\.py::test_\w+`", test), claim


def test_links_from_the_source_resolve() -> None:
    for source, text in read_sources().items():
        for path, anchor in re.findall(r"(?<![\w/])(docs/[\w/-]+\.md)(?:#([\w-]+))?", text):
            assert (ROOT / path).exists(), f"{name(source)} names {path}"
            assert not anchor or anchor in anchors(ROOT / path), f"{name(source)} names {path}#{anchor}"


def test_the_architecture_links_to_every_design_page() -> None:
    text = (ROOT / "docs" / "architecture.md").read_text("utf-8")
    listed = re.findall(r"^\| \[[^]]+\]\(design/([\w-]+\.md)\) \|", text, re.MULTILINE)
    assert sorted(listed) == sorted(path.name for path in (ROOT / "docs" / "design").glob("*.md"))


def test_the_guided_reading_names_existing_functions() -> None:
    text = (ROOT / "docs" / "architecture.md").read_text("utf-8")
    steps = re.findall(r"^\| `([\w/]+)\.py` \| `([\w.]+)` \|", text, re.MULTILINE)
    assert steps
    for path, function in steps:
        module = importlib.import_module("lms_desktop." + path.replace("/", "."))
        assert callable(attrgetter(function)(module))


def test_the_source_names_exactly_the_findings_that_exist() -> None:
    named = {name for text in read_sources().values() for name in re.findall(r"findings/(\w+\.sh)", text)}
    assert named == {path.name for path in (ROOT / "findings").glob("*.sh")}


def test_site_builds_in_strict_mode(tmp_path: Path) -> None:
    command = [sys.executable, "-m", "mkdocs", "build", "--strict", "--site-dir", str(tmp_path)]
    result = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    assert result.returncode == 0, result.stderr
    assert (tmp_path / "guides" / "student.html").exists()
    assert "GetVectors" in (tmp_path / "messages.html").read_text("utf-8")


def test_the_readme_begins_with_the_two_commands() -> None:
    first_block = re.search(
        r"^```\w*\n(.*?)^```", (ROOT / "README.md").read_text("utf-8"), re.DOTALL | re.MULTILINE
    )
    assert first_block is not None
    assert first_block[1].split("\n")[:2] == [
        "python3 packaging/bootstrap.py demo",
        "python3 packaging/bootstrap.py test",
    ]
