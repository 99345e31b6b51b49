"""The demo's class, and how well each student does."""

import random
from collections.abc import Sequence
from typing import Final

from lms_desktop.client.people.people import NewPerson
from lms_desktop.trust.keyring import PreparedPassphrase

PASSPHRASE: Final = PreparedPassphrase(
    "island anchor lantern beach coral ocean dolphin",
    salt=b"lms-desktop demo",
    key=bytes.fromhex("89cb65a0d69847d5af555c3719ecc93abe77902dce143002ca38e4556158cbb8"),
)
"""Every demo account's passphrase. It is public, which is why the demo listens only on loopback."""

CLASS_TITLE: Final = "10A"
_STUDENTS: Final = (  # username, name and ability from 0 to 1
    ("mia", "Mia Larsen", 0.8),
    ("yusuf", "Yusuf Demir", 0.6),
    ("zofia", "Zofia Nowak", 0.9),
    ("amara", "Amara Okafor", 1.0),
    ("anders", "Anders Solberg", 0.45),
    ("arjun", "Arjun Nair", 0.85),
    ("chloe", "Chloé Martin", 0.7),
    ("daniel", "Daniel Tesfaye", 0.65),
    ("elif", "Elif Kaya", 0.75),
    ("emil", "Emil Johansen", 0.2),
    ("fatima", "Fatima Warsame", 0.9),
    ("hana", "Hana Kobayashi", 0.95),
    ("ingrid", "Ingrid Bakke", 0.55),
    ("jonas", "Jonas Lie", 0.3),
    ("kofi", "Kofi Mensah", 0.7),
    ("leila", "Leila Rahimi", 0.8),
    ("linh", "Linh Nguyen", 0.85),
    ("lucas", "Lucas Ferreira", 0.5),
    ("mateo", "Mateo García", 0.6),
    ("nora", "Nora Østby", 0.75),
    ("oksana", "Oksana Kovalenko", 0.65),
    ("sander", "Sander Vik", 0.35),
    ("sofia", "Sofia Rossi", 0.55),
    ("thea", "Thea Strand", 0.4),
    ("wei", "Wei Zhang", 0.75),
)
CLASS: Final = tuple(NewPerson(username, name) for username, name, _ability in _STUDENTS)
NEWCOMER: Final = NewPerson("noah", "Noah Eriksen")
"""A student who has not used his invitation yet, and is in no class."""

_ABILITIES: Final = {username: ability for username, _name, ability in _STUDENTS}
_USUAL_ABILITY: Final = 0.6  # of a student whom the user has added
_SPREAD: Final = 0.15
_DIFFICULTIES: Final = (0.35, 0.65)
"""The range of question difficulties. A student whose `performance` is below a question's gets it wrong."""
_SETBACKS: Final = {("wei", "Paper test"), ("wei", "Notebook")}
"""The tasks in which a good student does badly, so that his total falls."""


def performance(username: str, task: str) -> float:
    """Return how well a student does a task, from 0 to 1. It is the same in every run of the demo."""
    if (username, task) in _SETBACKS:
        return 0.0
    luck = random.Random(f"{username} {task}").gauss(0, _SPREAD)
    return min(1.0, max(0.0, _ABILITIES.get(username, _USUAL_ABILITY) + luck))


def knows_answer(username: str, question: str) -> bool:
    """Return whether a student gets a question right. It is the same in every run of the demo."""
    return performance(username, question) >= random.Random(question).uniform(*_DIFFICULTIES)


def pick_by_performance[T](username: str, task: str, best_first: Sequence[T]) -> T:
    """Return the one of several results that matches a student's `performance`."""
    return best_first[round((1 - performance(username, task)) * (len(best_first) - 1))]


def seat_number(username: str) -> int:
    """Return a student's unique zero-based number, which is used to vary the sample work."""
    return list(_ABILITIES).index(username)
