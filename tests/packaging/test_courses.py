"""The bundled demo courses match their index and their sources."""

import json
import subprocess
import sys
from pathlib import Path

from pypdf import PdfReader

from lms_desktop.resources import resource

COURSES = resource("courses")
MAKE = Path(__file__).parents[2] / "packaging" / "courses" / "make.py"


def text_of(pdf: Path) -> list[str]:
    return [page.extract_text() for page in PdfReader(pdf).pages]


def test_index_lists_exactly_the_bundled_pdfs() -> None:
    courses = json.loads((COURSES / "courses.json").read_text("utf-8"))["courses"]
    named = {material["file"] for course in courses for material in course["materials"]}
    for course in courses:
        for assignment in course["assignments"]:
            named |= {assignment["file"], *assignment["samples"]}
            assert assignment["points"] > 0
            assert assignment["due_in_days"] > 0
    assert named == {path.name for path in COURSES.glob("*.pdf")}


def test_materials_are_readings_of_several_pages() -> None:
    courses = json.loads((COURSES / "courses.json").read_text("utf-8"))["courses"]
    for course in courses:
        for material in course["materials"]:
            pages = text_of(COURSES / material["file"])
            assert len(pages) >= 4
            assert material["title"] in " ".join(pages[0].split())
            assert all(len(page) > 200 for page in pages)


def test_rebuilding_reproduces_the_bundled_pdfs(tmp_path: Path) -> None:
    subprocess.run([sys.executable, MAKE, tmp_path], check=True, timeout=60)
    built = sorted(tmp_path.glob("*.pdf"))
    assert [path.name for path in built] == sorted(path.name for path in COURSES.glob("*.pdf"))
    for path in built:
        assert text_of(path) == text_of(COURSES / path.name)
