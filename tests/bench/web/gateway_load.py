"""300 students are connected to the gateway, and 30 of them submit 3 MB each at once, on three nodes.

Rounds alternate with the same submissions made in the lab, while no device is connected. Another process
meanwhile writes one command at a time on a lab computer.
"""

import asyncio
import multiprocessing
import statistics
import tempfile
import time
from collections.abc import Mapping, Sequence
from multiprocessing.connection import Connection
from pathlib import Path

import psutil

from lms_desktop.client.connection.node_client import NodeClient
from lms_desktop.client.connection.timeouts import UNATTENDED
from lms_desktop.client.courses import course
from lms_desktop.client.people import people
from lms_desktop.client.session import Session
from lms_desktop.client.signin import signin
from lms_desktop.client.submissions import submit
from lms_desktop.demo.school import wait_for_voters
from lms_desktop.protocol.local import CatchUp
from lms_desktop.school.courses.assignments import AssignmentSeen
from lms_desktop.school.home_access.settings import DeviceKind
from lms_desktop.school.submissions.submissions import list_submission_versions
from lms_desktop.trust.devices import DeviceKey
from tests.e2e.lab import Classroom, new_assignment, read_single_file, temporary_classroom
from tests.gateway.support import GatewayProcess, Home, connect_home, sample_site, write_work
from tests.support.fast_kdf import derive_quickly, use_kdf
from tests.support.people.devices import grant_device

SIZE = 3_000_000
WAIT_S = 120.0


def measure(quick: bool) -> Mapping[str, float]:
    """Return the lab's median write latency in both cases, their ratio, and losses. `quick` is a tenth."""
    use_kdf(derive_quickly)
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as folder:
        return asyncio.run(_measure(Path(folder), *((30, 1) if quick else (300, 3))))


async def _measure(folder: Path, count: int, rounds: int) -> dict[str, float]:
    async with temporary_classroom(folder, ("A", "B", "C")) as lab:
        await wait_for_voters(lab.school.nodes)
        node, username = lab.school.nodes[-1], lab.students[0].person.username
        pipe, other_end = multiprocessing.Pipe()
        arguments = other_end, node.data, username, lab.passphrase(username), lab.assignment
        writer = multiprocessing.get_context("spawn").Process(target=_write, args=arguments, daemon=True)
        writer.start()
        try:
            with GatewayProcess(lab.school.nodes[0].data, sample_site(folder)) as gateway:
                async with connect_home(lab.admin, gateway.url, folder) as home:
                    metrics = await _compare(lab, home, pipe, count, rounds)
                return metrics | {
                    "gateway_mb": psutil.Process(gateway.process.pid).memory_info().rss // 10**6
                }
        finally:
            writer.kill()


async def _compare(
    lab: Classroom, home: Home, writer: Connection, count: int, rounds: int
) -> dict[str, float]:
    devices = [DeviceKey.generate() for _student in range(count)]
    students = (await _create_students(lab, devices))[: count // 10]
    path, lost = write_work(home.folder, "photo", SIZE), 0
    elections = {"lab_elections": 0, "home_elections": 0}
    latencies: dict[str, list[float]] = {"lab": [], "home": []}
    durations: dict[str, list[float]] = {"lab": [], "home": []}
    for place in ("lab", "home") * rounds:
        assignment = await new_assignment(lab)
        await _catch_up(lab)
        term = (await lab.admin.status()).term
        sessions = students if place == "lab" else [await home.sign_in(device) for device in devices]
        prepared = await submit.prepare_submission(students[0], assignment=assignment, paths=[path])
        writer.send("start")
        await asyncio.to_thread(writer.recv)
        started = time.perf_counter()
        await asyncio.gather(*(_submit(each, assignment, prepared) for each in sessions[: len(students)]))
        durations[place].append(time.perf_counter() - started)
        writer.send("stop")
        latencies[place] += await asyncio.to_thread(writer.recv)
        assert all(session.link.connected for session in sessions)
        await asyncio.gather(*(link.close() for link in home.links))
        await _catch_up(lab)
        elections[f"{place}_elections"] += (await lab.admin.status()).term - term
        lost += [await _is_stored_once(each, assignment, path) for each in students].count(False)
    medians = {place: statistics.median(values) for place, values in latencies.items()}
    return {
        **{f"{place}_write_median_ms": round(1000 * value, 1) for place, value in medians.items()},
        **{f"{place}_writes": len(values) for place, values in latencies.items()},
        **{f"{place}_durable_s": round(statistics.median(values), 2) for place, values in durations.items()},
        "write_latency_ratio": round(medians["home"] / medians["lab"], 2),
        "lost": lost,
        **elections,
    }


async def _create_students(lab: Classroom, devices: Sequence[DeviceKey]) -> list[Session]:
    slots = asyncio.Semaphore(12)

    async def create(number: int) -> Session:
        async with slots:
            person = people.NewPerson(f"student{number}", f"Student {number}")
            invitation = await people.add_person(lab.admin, person=person)
            session = await lab.school.first_sign_in(lab.school.nodes[number % 3], invitation)
            await course.enrol(lab.instructor, course=lab.course, students=(session.person.number,))
            await session.link.call(CatchUp())
            await grant_device(session, devices[number], DeviceKind.BROWSER, "Phone")
            return session

    return await asyncio.gather(*map(create, range(len(devices))))


async def _catch_up(lab: Classroom) -> None:
    await asyncio.gather(*(node.link.call(CatchUp()) for node in lab.school.nodes))


async def _submit(session: Session, assignment: int, prepared: submit.PreparedSubmission) -> None:
    item = await submit.submit_files(session, assignment=assignment, prepared=prepared)
    await submit.wait_for_submission(session, item=item, timeout_s=WAIT_S)


async def _is_stored_once(student: Session, assignment: int, path: Path) -> bool:
    versions = await student.query(list_submission_versions, assignment, student.person.number)
    stored = [
        await read_single_file(await submit.open_own_submission(student, version=each)) for each in versions
    ]
    return stored == [await asyncio.to_thread(path.read_bytes)]


def _write(pipe: Connection, data: Path, username: str, passphrase: str, assignment: int) -> None:
    """Write between each "start" and "stop", then send back the latencies in seconds."""
    use_kdf(derive_quickly)
    link = NodeClient(data, UNATTENDED)
    link.start()
    with asyncio.Runner() as runner:
        session = runner.run(
            signin.sign_in(link, username=username, passphrase=passphrase, user_data=data.with_name("writer"))
        )
        while True:
            pipe.send(pipe.recv())
            latencies = []
            while not pipe.poll(0.02):
                started = time.perf_counter()
                runner.run(session.send(AssignmentSeen(assignment), label=""))
                latencies.append(time.perf_counter() - started)
            pipe.recv()
            pipe.send(latencies)
