"""Kolibri's side of the `exam` benchmark. It is run in a new network namespace and prints JSON."""

import contextlib
import http.client
import json
import os
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from http.cookies import SimpleCookie
from pathlib import Path
from typing import Any

CLIENTS = 30
QUESTIONS = 40
SAVE_INTERVAL_S = 10
ANSWER = "a short answer of typical length"
PORT = 8080
TIMEOUT_S = 180
_SEED = """
import json, pathlib
from django.contrib.auth.hashers import make_password
from kolibri.core.auth.models import Classroom, Facility, FacilityUser
from kolibri.core.exams.models import Exam, ExamAssignment
facility, admin, password = Facility.objects.get(), FacilityUser.objects.get(), make_password("benchmark")
room = Classroom.objects.create(name="Class", parent=facility)
for number in range({students}):
    user = FacilityUser.objects.create(username="student%d" % number, password=password, facility=facility)
    room.add_member(user)
questions = [
    dict(exercise_id="a" * 32, question_id="%032x" % n, title="Question", counter_in_exercise=n + 1)
    for n in range({questions})
]
section = dict(section_title="", description="", learners_see_fixed_order=True, questions=questions)
exam = Exam.objects.create(
    title="Exam", question_sources=[section], active=True, collection=room, creator=admin
)
ExamAssignment.objects.create(exam=exam, collection=room, assigned_by=admin)
pathlib.Path("ids.json").write_text(json.dumps([facility.id, exam.id]))
"""


def p95(samples: Sequence[float]) -> float:
    return statistics.quantiles(samples, n=20, method="inclusive")[-1]


class Learner:
    """A signed-in learner who has opened the exam. Each request uses a new connection."""

    def __init__(self, number: int, facility: str, exam: str) -> None:
        self._cookies = SimpleCookie()
        self._request("PUT", "auth/session/current/", active=True)
        self._request(
            "POST", "auth/session/", username=f"student{number}", password="benchmark", facility=facility
        )
        self._session = self._request("POST", "logger/trackprogress/", quiz_id=exam)["session_id"]

    def answer(self, number: int) -> bool:
        """Save one answer and return whether Kolibri acknowledged it."""
        item, answer = f"{'a' * 32}:{number % QUESTIONS:032x}", {"text": f"{ANSWER} {number}"}
        interaction = {"item": item, "answer": answer, "correct": 1, "time_spent": 1, "replace": True}
        try:
            reply = self._request("PUT", f"logger/trackprogress/{self._session}/", interactions=[interaction])
        except OSError, http.client.HTTPException:
            return False
        return bool(reply["attempts"])

    def _request(self, method: str, path: str, **body: object) -> Any:
        cookies = {name: morsel.value for name, morsel in self._cookies.items()}
        headers = {
            "Content-Type": "application/json",
            "Cookie": "; ".join(map("=".join, cookies.items())),
            "X-CSRFToken": cookies.get("kolibri_csrftoken", ""),
        }
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", PORT, TIMEOUT_S)) as connection:
            connection.request(method, f"/api/{path}", json.dumps(body), headers)
            response = connection.getresponse()
            for cookie in response.headers.get_all("Set-Cookie", ()):
                self._cookies.load(cookie)
            if response.status != 200:
                raise http.client.HTTPException(f"{path}: {response.status} {response.read(300)!r}")
            return json.load(response)


@contextlib.contextmanager
def serve(kolibri: str, home: Path, students: int) -> Iterator[list[Learner]]:
    """Set up and start Kolibri with its default database, and sign the learners in."""
    home.mkdir()
    os.chdir(home)
    os.environ.pop("PYTHONPATH", None)
    os.environ.update(
        KOLIBRI_HOME=str(home / "data"),
        KOLIBRI_DISABLE_PING="True",
        KOLIBRI_ZEROCONF_ENABLED="False",
        KOLIBRI_LISTEN_ADDRESS="127.0.0.1",
        KOLIBRI_HTTP_PORT=str(PORT),
    )
    provision = "provisiondevice --facility School --superusername admin --superuserpassword benchmark"
    for command in (
        ["ip", "link", "set", "lo", "up"],
        [kolibri, "manage", *provision.split(), "--preset", "nonformal", "--language_id", "en", "--noinput"],
        [kolibri, "manage", "shell", "--", "-c", _SEED.format(students=students, questions=QUESTIONS)],
    ):
        result = subprocess.run(command, capture_output=True, text=True, check=False)
        if result.returncode:
            sys.exit(result.stdout[-2000:] + result.stderr[-2000:])
    ids = json.loads((home / "ids.json").read_text())
    with subprocess.Popen(
        [kolibri, "start", "--foreground"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
    ) as server:
        try:
            for _attempt in range(TIMEOUT_S):
                with contextlib.suppress(ConnectionError):
                    Learner(0, *ids).answer(0)
                    break
                time.sleep(1)
            yield [Learner(number, *ids) for number in range(students)]
        finally:
            server.kill()


def measure(learners: Sequence[Learner], seconds: int, rounds: int) -> dict[str, float]:
    """Apply the two loads of `tests.bench.classroom.exam`."""
    acknowledged: list[bool] = []
    latencies: list[float] = []

    def saturate(learner: Learner) -> None:
        number = 0
        while time.perf_counter() - started_at < seconds:
            acknowledged.append(learner.answer(number))
            number += 1

    def pace(position: int) -> None:
        for number in range(rounds):
            due = started_at + SAVE_INTERVAL_S * (number + position / len(learners))
            time.sleep(max(0, due - time.perf_counter()))
            acknowledged.append(learners[position].answer(number))
            latencies.append(time.perf_counter() - due)

    with ThreadPoolExecutor(len(learners)) as pool:
        started_at = time.perf_counter()
        list(pool.map(saturate, learners[:CLIENTS]))
        rate = sum(acknowledged) / (time.perf_counter() - started_at)
        started_at = time.perf_counter()
        list(pool.map(pace, range(len(learners))))
    return {
        "kolibri_answers_per_s": rate,
        "kolibri_class_p95_s": p95(latencies),
        "kolibri_failures": acknowledged.count(False),
    }


if __name__ == "__main__":
    with serve(sys.argv[1], Path(sys.argv[2]), int(sys.argv[3])) as signed_in:
        print(json.dumps(measure(signed_in, int(sys.argv[4]), int(sys.argv[5]))))
