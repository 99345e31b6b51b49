"""The cost of opening a blob store, and the course files that a guest fetches.

The store has 50,000 blobs: one in 50 of 100 kB, the rest of 1.8 kB. The guest's user takes 6 of 240 courses,
each with six materials of 20 kB. No test helpers are imported, so that earlier builds can run this module.
"""

import asyncio
import multiprocessing
import os
import tempfile
import time
from collections.abc import Mapping
from concurrent.futures import ProcessPoolExecutor
from contextlib import closing
from pathlib import Path

from lms_desktop.client.courses import course
from lms_desktop.client.machines import machines
from lms_desktop.client.people import people
from lms_desktop.config import PROVISIONING_FILE
from lms_desktop.demo.nodes import create_demo_nodes
from lms_desktop.demo.school import INSTRUCTOR, DemoSchool
from lms_desktop.node.blobs.store import BlobStore
from lms_desktop.protocol.local import ActivateCourses, CatchUp
from lms_desktop.trust.manifest import PLAIN_CHUNK_BYTES, Manifest, chunk_hash

USER_COURSES, MATERIALS, MATERIAL_BYTES = 6, 6, 20_000
QUIET_S = 12.0
"""Longer than the interval between download attempts."""


def measure(quick: bool) -> Mapping[str, float]:
    with tempfile.TemporaryDirectory(prefix="lms-bench-", ignore_cleanup_errors=True) as name:
        blobs = Path(name, "blobs")
        with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as process:
            process.submit(_fill, blobs, 2_000 if quick else 50_000).result()
        started = time.process_time()
        store = BlobStore(blobs)
        return {
            "open_cpu_ms": (time.process_time() - started) * 1000,
            "content_mb": store.used_bytes / 1e6,
            "disk_mb": _disk_bytes(blobs) / 1e6,
            "guest_fetched_mb": asyncio.run(_fetch_as_guest(Path(name), 24 if quick else 240)) / 1e6,
        }


def _fill(folder: Path, count: int) -> None:
    store = BlobStore(folder)
    for number in range(count):
        data = os.urandom(1_800 if number % 50 else 100_000)
        store.put_chunk(chunk_hash(data), data)
        store.put_manifest(Manifest(len(data), PLAIN_CHUNK_BYTES, (chunk_hash(data),)).encode())


def _disk_bytes(folder: Path) -> int:
    """Return the size of all files and folders, each rounded up to blocks of 4 KiB."""
    paths = (path for path in folder.rglob("*") if path.parent.name != "tmp")
    return sum(-(-path.stat().st_size // 4096) * 4096 for path in paths)


async def _fetch_as_guest(folder: Path, count: int) -> int:
    records = vars(course)  # `Course` and `Material` are defined in other modules in earlier builds
    with (
        closing(DemoSchool(folder / "school", ("A",))) as school,
        closing(create_demo_nodes(folder, ("G",))[0]) as guest,
    ):
        admin = await school.create_cluster()
        teacher = await school.first_sign_in(
            school.nodes[0], await people.add_person(admin, person=INSTRUCTOR)
        )
        courses, path = [], folder / "notes.bin"
        for number in range(count):
            content = records["Course"](f"Course {number}", f"C-{number}", "")
            courses.append((await course.create_course(teacher, content)).record_id)
            for week in range(MATERIALS):
                path.write_bytes(os.urandom(MATERIAL_BYTES))
                await course.add_material(
                    teacher, course=courses[-1], content=records["Material"](f"Week {week}"), paths=[path]
                )
        guest.data.mkdir(parents=True)
        await machines.create_provisioning_file(
            admin, destination=guest.data / PROVISIONING_FILE, guests=True
        )
        await guest.restart()
        while not (await guest.status()).quorum:  # noqa: ASYNC110
            await asyncio.sleep(0.2)
        await guest.link.call(CatchUp())
        await guest.link.call(ActivateCourses(tuple(courses[:USER_COURSES])))
        before = -1
        while before != (before := _disk_bytes(guest.data / "blobs")):  # noqa: ASYNC110
            await asyncio.sleep(QUIET_S)
    fetched = BlobStore(guest.data / "blobs").used_bytes
    assert fetched >= USER_COURSES * MATERIALS * MATERIAL_BYTES
    return fetched
