"""Small collections in OATutor's format. The problems are our own."""

import json
from typing import Any

CC_BY = "https://creativecommons.org/licenses/by/4.0/ <CC BY 4.0>"
ROOT = "OATutor-Content-main/"
Json = dict[str, Any]


def _answer(field: str, key: str, choices: tuple[str, ...]) -> Json:
    if choices:
        return {field: [key], "problemType": "MultipleChoice", "answerType": "string", "choices": choices}
    return {field: [key], "problemType": "TextBox", "answerType": "arithmetic"}


def hint(text: str, **fields: Any) -> Json:
    source = {"oer": "https://hints.example <Hint Writers>", "license": CC_BY}
    return {"type": "hint", "title": "", "text": text, "dependencies": [], **source, **fields}


def scaffold(text: str, key: str, *choices: str, **fields: Any) -> Json:
    return hint(text, type="scaffold", **_answer("hintAnswer", key, choices), **fields)


def step(title: str, key: str, *choices: str, **fields: Any) -> Json:
    """`fields` may include its `hints`."""
    return {"stepTitle": title, "stepBody": "", **_answer("stepAnswer", key, choices), **fields}


class OATutorContent:
    """`files` is laid out like GitHub's download."""

    def __init__(self) -> None:
        self.files: dict[str, str | bytes] = {f"{ROOT}README.md": "Everything here is CC BY 4.0."}
        self._courses: dict[str, dict[str, Json]] = {}
        self._skills: dict[str, list[str]] = {}

    def add(
        self, name: str, *steps: Json, lesson: str = "Signs", course: str = "Algebra", **fields: Any
    ) -> None:
        """Add a problem. Its steps are named after it, with the suffixes a, b and so on."""
        lessons = self._courses.setdefault(course, {})
        lessons.setdefault(lesson, {"id": lesson, "name": f"Lesson {len(lessons) + 1}", "topics": lesson})
        source = {"oer": "https://book.example/algebra <Our Algebra>", "license": CC_BY}
        problem = {
            "title": "Practice",
            "body": "",
            "lessonId": lesson,
            "courseName": course,
            **source,
            **fields,
        }
        self._write(f"content-pool/{name}/{name}.json", problem)
        for letter, content in zip("abcdefgh", steps, strict=False):
            folder = f"content-pool/{name}/steps/{name}{letter}"
            self._write(f"{folder}/{name}{letter}.json", content)
            self._write(f"{folder}/tutoring/{name}{letter}DefaultPathway.json", content.get("hints", []))
            self._skills[name + letter] = [f"work_with_{lesson.lower()}"]
        self._write("skillModel.json", self._skills)
        plans = [
            {"courseName": title, "courseLicense": float("nan"), "lessons": list(listed.values())}
            for title, listed in self._courses.items()
        ]
        self._write("coursePlans.json", plans)

    def put(self, path: str, data: str | bytes) -> None:
        """Add or replace a file of the content pool."""
        self.files[f"{ROOT}content-pool/{path}"] = data

    def _write(self, path: str, value: object) -> None:
        self.files[ROOT + path] = json.dumps(value)


def small_collection() -> OATutorContent:
    """Three lessons. The first has a problem with hints, and one whose key is wrong."""
    content = OATutorContent()
    hints = [hint("An odd power keeps the sign."), scaffold(r"What is $$2\times2\times2$$?", "$$8$$")]
    content.add("cube1", step(r"$$\left(-2\right)^3$$", "$$-8$$", hints=hints), body="Simplify.")
    content.add("cube2", step(r"$$\left(-4\right)^3$$", "$$64$$"), body="Simplify.")
    content.add("sum1", step(r"Add: $$\frac{1}{5}+\frac{2}{5}$$", r"$$\frac{3}{5}$$"), lesson="Fractions")
    content.add("mean1", step("What is the mean of 2 and 8?", "$$5$$"), lesson="Means", course="Statistics")
    return content
