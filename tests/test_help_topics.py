"""Every screen has a section in the guides, and the guides work without the rest of the repository."""

import ast
import re
from functools import cache
from pathlib import Path
from urllib.parse import unquote

import pytest
from babel.messages.pofile import read_po

import lms_desktop
from lms_desktop.client.errors import ClientError
from lms_desktop.client.session import Role
from lms_desktop.documents.preview.content import AttachedImage, Markup
from lms_desktop.i18n import available_languages
from lms_desktop.resources import DOCUMENTATION, resource
from lms_desktop.views.courses.course_page import TABS
from lms_desktop.views.coursework.tabs import Tab
from lms_desktop.views.help import topics
from lms_desktop.views.help.guides import list_sections, render_guide
from lms_desktop.views.shell.search_palette import HelpIndex
from lms_desktop.views.shell.sidebar import PAGES


@cache
def topics_in(path: str) -> set[str]:
    return {path, f"{path}#", *(section.topic for section in list_sections(path))}


def exists(topic: str) -> bool:
    return topic in topics_in(topic.partition("#")[0])


def test_every_page_and_tab_has_a_topic() -> None:
    keys = {*PAGES, *(f"course.{name}" for name in TABS), *(f"coursework.{tab.name.lower()}" for tab in Tab)}
    assert keys - topics.PAGE_TOPICS.keys() == set()


def test_every_topic_is_a_section_of_a_guide() -> None:
    tables = (topics.PAGE_TOPICS, topics.STUDENT_TOPICS, topics.SIGNED_OUT_TOPICS, topics.DIALOG_TOPICS)
    assert [topic for table in tables for topic in table.values() if not exists(topic)] == []


@pytest.mark.lint
def test_guides_render_whole_and_refer_only_to_installed_files() -> None:
    for file in DOCUMENTATION.rglob("*.md"):
        content = render_guide(file.relative_to(DOCUMENTATION).as_posix())
        (markup,) = content.parts
        assert isinstance(markup, Markup)
        assert not content.is_truncated, file
        links = map(unquote, re.findall(r'href="#([^"]+)"', markup.html))
        assert [link for link in links if link.startswith("..") or not exists(link)] == [], file
        images = [embed.path for embed in markup.embeds if isinstance(embed, AttachedImage)]
        assert all((DOCUMENTATION / path).is_file() for path in images), file


@pytest.mark.lint
def test_messages_name_only_sections_that_exist() -> None:
    """A message cites the guides as “Title” in Help, in the guides, or in one guide."""
    citation = re.compile(r"“([^”]+)” in (?:Help|the guides?|the (\w+) guide)|the guide “([^”]+)”")
    folder = DOCUMENTATION / "guides"
    titles = {
        file.stem: {each.title for each in list_sections(f"guides/{file.name}")}
        for file in folder.glob("*.md")
    }
    guides = {"update": titles["updating"], "": set().union(*titles.values())}
    cited = []
    for file in Path(lms_desktop.__file__).parent.rglob("*.py"):
        source = file.read_text("utf-8")
        if "“" in source and ("guide" in source or "Help" in source):
            strings = [node.value for node in ast.walk(ast.parse(source)) if isinstance(node, ast.Constant)]
            cited += [match for text in strings for match in citation.findall(str(text))]
    assert cited
    assert [match for match in cited if (match[0] or match[2]) not in guides[match[1]]] == []


def test_a_missing_guide_says_what_to_do() -> None:
    with pytest.raises(ClientError, match="guide is missing"):
        render_guide("guides/deleted.md")


@pytest.mark.parametrize(
    ("role", "query", "title"),
    [
        (Role.STUDENT, "reset password", "Reset your passphrase"),
        (Role.STUDENT, "report card", "Read your report card"),
        (Role.INSTRUCTOR, "attendance", "Take attendance"),
        (Role.ADMINISTRATOR, "backup", "Set up backups"),
    ],
)
def test_search_finds_the_section_for_the_role(role: Role, query: str, title: str) -> None:
    assert HelpIndex(role, "en").find(query)[0].title == title


@pytest.mark.lint
@pytest.mark.parametrize("language", sorted(available_languages().keys() - {"en"}))
def test_the_translated_page_names_the_buttons_as_the_app_does(language: str) -> None:
    with resource("translations", language, "LC_MESSAGES", "messages.po").open("rb") as file:
        labels = {str(message.string).replace("&", "").rstrip(".").strip() for message in read_po(file)}
    guide = topics.translated_guide(language)
    assert guide is not None
    text = (DOCUMENTATION / guide).read_text("utf-8")
    assert set(re.findall(r"\*\*(.+?)\*\*", text)) - labels == set()
