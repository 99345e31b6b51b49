"""Purged content is removed from every disk, including that of a machine that was offline."""

import hashlib
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest

from lms_desktop.protocol.local import GetCommandResult, JoinSchool, PutChunk, PutManifest, Submit
from lms_desktop.school.audit.audit import Purge
from lms_desktop.school.courses.announcements import Announcement, AnnouncementEdit, AnnouncementPublish
from lms_desktop.school.courses.courses import Course, CourseCreate, KeyGeneration, StaffWrappedKey
from lms_desktop.school.courses.materials import FileSet, Material, MaterialPublish
from lms_desktop.school.encrypted_items import WrappedKey
from lms_desktop.school.people.people import PersonAdd, PersonRename, Role, list_keys_by_username
from lms_desktop.school.schema import derive_record_id
from lms_desktop.trust.manifest import Manifest, chunk_hash, manifest_hash
from lms_desktop.trust.primitives import EncryptionKey, SigningKey, random_bytes
from lms_desktop.trust.receipts import FileEntry
from tests.node.processes import NodeProcess, ProcessCluster, process_cluster
from tests.support.machines.disk_scan import find_secrets, samples
from tests.support.polling import until

SECRETS = {
    "the name": b"Zebulon Quartermaine of Room 12",
    "the username": b"zebulon.quartermaine.12",
    "the announcement": b"the swimming lesson of class 3b",
    "the edit": b"not in the pool but at the lake",
    "the course": b"a quiet history of lighthouses",
}


@pytest.fixture
def three_nodes(tmp_path: Path) -> Iterator[ProcessCluster]:
    with process_cluster(tmp_path, "ABC") as cluster:
        yield cluster


class SensitiveContent:
    """Writes distinctive text and a file to a cluster, and records their log indexes."""

    def __init__(self, cluster: ProcessCluster, machine: NodeProcess) -> None:
        self.cluster = cluster
        self.machine = machine
        self.entries: list[int] = []
        key = SigningKey.generate().public
        username = SECRETS["the username"].decode()
        self.submit(PersonAdd(SECRETS["the name"].decode(), username, Role.STUDENT, key))
        person = machine.rows(list_keys_by_username, username)[0].person
        self.submit(PersonRename(person, "Former student 7", "former.7"), content=False)
        announcement = self.submit(
            AnnouncementPublish(None, Announcement("Swimming", SECRETS["the announcement"].decode()))
        )
        self.submit(
            AnnouncementEdit(
                announcement, announcement, Announcement("Swimming", SECRETS["the edit"].decode())
            )
        )
        wrapped_key = WrappedKey(1, b"slot")
        generation = KeyGeneration(
            1, EncryptionKey.generate().public, (StaffWrappedKey(1, wrapped_key),), wrapped_key, None
        )
        course = self.submit(CourseCreate(Course("Light", "L", SECRETS["the course"].decode()), generation))
        self.pdf = b"%PDF " + random_bytes(3_000)
        chunk = self.pdf
        manifest = Manifest(len(chunk), 1 << 20, (chunk_hash(chunk),)).encode()
        machine.call(PutManifest(manifest))
        machine.call(PutChunk(chunk_hash(chunk), chunk))
        digest = hashlib.sha256(chunk).digest()
        files = FileSet(manifest_hash(manifest), (FileEntry("map.pdf", len(chunk), digest),))
        self.submit(MaterialPublish(course, Material("Map", files)), manifest=files.manifest)
        self.secrets = {**SECRETS, **samples("the file", self.pdf, 4)}

    def submit(self, command: object, *, content: bool = True, manifest: bytes | None = None) -> int:
        envelope = self.cluster.sign(command)  # type: ignore[arg-type]
        self.machine.call(Submit(envelope.raw, manifest, ""))
        key = (envelope.author, envelope.client_session, envelope.seq)
        result = until(lambda: self.machine.call(GetCommandResult(*key)))
        assert result.code == 0
        if content:
            self.entries.append(result.index)
        return derive_record_id(*key)

    def present_on(self, machine: NodeProcess) -> set[str]:
        return find_secrets(machine.data, self.secrets)

    def holds_all(self, machine: NodeProcess) -> bool:
        return self.present_on(machine) == set(self.secrets)

    def holds_nothing(self, machine: NodeProcess) -> bool:
        return not self.present_on(machine)


def test_purge_erases_content_from_online_and_offline_machines(three_nodes: ProcessCluster) -> None:
    a, b, c = three_nodes.machines
    content = SensitiveContent(three_nodes, a)
    for machine in (a, b, c):
        until(partial(content.holds_all, machine))
    c.stop()
    assert three_nodes.write(a, Purge(tuple(content.entries), "The student's parents asked for it")) == 0
    for machine in (a, b):
        until(partial(content.holds_nothing, machine))
    assert content.present_on(c) == set(content.secrets)
    c.start()
    until(lambda: not content.present_on(c))
    index = three_nodes.wait_for_convergence()
    d = three_nodes.add("D").start()
    d.call(JoinSchool(three_nodes.provisioning(a)))
    until(lambda: d.status.applied > index)
    three_nodes.wait_for_convergence()
    assert not content.present_on(d), "purged content must not be replicated from a peer's cache"
    assert a.alarm == b.alarm == c.alarm == d.alarm == ""
