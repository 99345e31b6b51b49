"""A cluster moved by the lines of a text file, and what it did in words: for flows that people reason about.

A case is a list of blocks: commands, one a line; `----`; what they print. `#` begins a comment.

    cluster 1 2 3 [learners 4 ..] [name=value ..]   machines that found a school; settings
    join 4                      a machine with an empty disk, in no configuration
    campaign 1                  1 has heard no leader for an election timeout; the others' come later
    elect 1                     the same, and what follows until all know it; prints nothing
    favour 1                    from the next time drawn on 1 waits the least, all others the longest
    propose 1 a b               commands for the leader 1
    change 1 1 2 learners 3     a configuration of the voters 1 and 2
    transfer 1 2, read 1 7      hand over to 2; a linearizable read, number 7
    deliver [1 [2]]             all that is on the wire (from 1, to 2) arrives, and what follows from it
    lose [1 [2]]                the same is lost
    wait 100                    time passes, nothing arrives
    run 300                     time passes, everything arrives; what became of it, without the messages
    reach 1 2                   from now on only these machines reach each other; without names all do
    unreachable 2 1             2's transport lost 1
    slow 2, fast 2              whether 2's writes wait for `fsync`
    fsync 2 [1]                 what 2 is writing, or its oldest write, is durable
    stop 1, start 1             the power fails, with all that is not durable; 1 is back
    start 1 9000                it is back, and a lie had driven it to term 9000
    wipe 3, image 3, restore 3  its disk is emptied; copied; set back to that copy
    compact 1 10                what 1 holds up to entry 10 lies in segments only
    fetch 3 2 10                3 fetched the segments up to entry 10 from 2
    feed 4 2 1 6                2 gives 4 what it has decided from entry 1 on; a voter announced entry 6
    status, log 1               every machine; the durable entries of one

An entry is written index.term and its payload; a configuration {1 2 3 | 4}: voters | learners.
"""

from __future__ import annotations

from collections.abc import Iterable
from itertools import takewhile
from typing import NamedTuple

from lms_desktop.node.raft.core import Raft
from lms_desktop.node.raft.types import (
    Answer,
    Appended,
    ProposeConfiguration,
    RaftRole,
    ReadIndex,
    Settings,
    TransferLeadership,
    Unreachable,
    Update,
)
from lms_desktop.protocol.consensus import (
    CONFIGURING,
    AppendEntries,
    AppendReply,
    Configuration,
    Entry,
    EntryType,
    InstallSegments,
    Message,
    RequestVote,
    TimeoutNow,
    VoteReply,
)
from tests.node.raft.cluster import Cluster, Sent, configuration
from tests.node.raft.disk import Disk, configuration_of

ROLES = {
    RaftRole.PRECANDIDATE: "asks whether it would be elected",
    RaftRole.CANDIDATE: "campaigns",
    RaftRole.LEADER: "leads",
}


class Known(NamedTuple):
    """What a machine was, after its last step."""

    role: RaftRole
    term: int
    leader: int | None
    vote: int
    commit: int
    members: Configuration

    @classmethod
    def of(cls, raft: Raft) -> Known:
        return cls(raft.role, raft.term, raft.leader, raft._election.vote, raft.commit, raft.configuration)


class TracedCluster(Cluster):
    """A cluster that says what each step did."""

    def __init__(
        self, voters: Iterable[int], learners: Iterable[int], settings: Settings, lines: list[str]
    ) -> None:
        self.lines = lines
        self._known: dict[int, Known] = {}
        super().__init__(voters, learners, settings)

    def saw(self, machine: int, update: Update) -> None:
        now = Known.of(self.nodes[machine])
        before = self._known.get(machine)
        self._known[machine] = now
        if before is None:
            before = now
        self.lines += [
            f"{machine} {line}" for line in (*_became(machine, before, now), *_did(update, before))
        ]

    def start(self, machine: int) -> None:
        super().start(machine)
        self._known[machine] = Known.of(self.nodes[machine])


class Script:
    """Carries out commands, and collects what they print."""

    def __init__(self) -> None:
        self.lines: list[str] = []
        self._cluster = TracedCluster((), (), Settings(), self.lines)
        self._images: dict[int, Disk] = {}

    def do(self, line: str) -> None:
        """One command."""
        name, *words = line.split()
        getattr(self, f"do_{name}")(*words)

    # --- machines --------------------------------------------------------------------------------------

    def do_cluster(self, *words: str) -> None:
        settings = dict(word.split("=") for word in words if "=" in word)
        members = _members([word for word in words if "=" not in word])
        chosen = Settings(**{name: int(value) for name, value in settings.items()})
        voters, learners = ([s.machine for s in part] for part in (members.voters, members.learners))
        self._cluster = TracedCluster(voters, learners, chosen, self.lines)

    def do_join(self, machine: str) -> None:
        self._cluster.add(int(machine))

    def do_stop(self, machine: str) -> None:
        self._cluster.stop(int(machine))

    def do_start(self, machine: str, term: str = "") -> None:
        if term:
            self._cluster.disks[int(machine)].drive_to(int(term))
        self._cluster.start(int(machine))

    def do_wipe(self, machine: str) -> None:
        self._cluster.disks[int(machine)] = Disk()

    def do_image(self, machine: str) -> None:
        self._images[int(machine)] = self._cluster.disks[int(machine)].copy()

    def do_restore(self, machine: str) -> None:
        self._cluster.disks[int(machine)] = self._images[int(machine)].copy()

    def do_slow(self, machine: str) -> None:
        self._cluster.slow.add(int(machine))

    def do_fast(self, machine: str) -> None:
        self._cluster.slow.remove(int(machine))

    def do_fsync(self, machine: str, count: str = "1000") -> None:
        self._cluster.fsync(int(machine), int(count))

    # --- what they are asked ---------------------------------------------------------------------------

    def do_campaign(self, machine: str) -> None:
        self._cluster.campaign(int(machine))

    def do_elect(self, machine: str) -> None:
        printed = len(self.lines)
        self._cluster.campaign(int(machine))
        self._cluster.run(100)
        del self.lines[printed:]

    def do_favour(self, machine: str) -> None:
        self._cluster.favour(int(machine))

    def do_propose(self, machine: str, *payloads: str) -> None:
        self._cluster.propose(int(machine), *(payload.encode() for payload in payloads))

    def do_change(self, machine: str, *words: str) -> None:
        self._cluster.step(int(machine), ProposeConfiguration(_members(words), 1, 0))

    def do_transfer(self, machine: str, target: str) -> None:
        self._cluster.step(int(machine), TransferLeadership(int(target)))

    def do_read(self, machine: str, number: str) -> None:
        self._cluster.step(int(machine), ReadIndex(int(number)))

    def do_unreachable(self, machine: str, lost: str) -> None:
        self._cluster.step(int(machine), Unreachable(int(lost)))

    def do_compact(self, machine: str, index: str) -> None:
        self._cluster.compact(int(machine), int(index))

    def do_fetch(self, machine: str, source: str, index: str) -> None:
        self._cluster.fetch(int(machine), int(source), int(index))

    def do_feed(self, machine: str, source: str, first: str, announced: str) -> None:
        self._cluster.feed(int(machine), int(source), int(first), int(announced))

    # --- the wire --------------------------------------------------------------------------------------

    def do_deliver(self, *link: str) -> None:
        while taken := self._taken(link):
            for source, target, message in taken:
                lost = target not in self._cluster.nodes or self._cluster.cut(source, target)
                self.lines.append(f"{source} -> {target}{' lost:' * lost} {told(message)}")
                if not lost:
                    self._cluster.receive(source, target, message)

    def do_lose(self, *link: str) -> None:
        for source, target, message in self._taken(link):
            self.lines.append(f"{source} -> {target} lost: {told(message)}")

    def do_reach(self, *machines: str) -> None:
        if machines:
            self._cluster.only(*map(int, machines))
        else:
            self._cluster.heal()

    def do_run(self, ms: str) -> None:
        self._cluster.run(int(ms))

    def do_wait(self, ms: str) -> None:
        self._cluster.now += int(ms)
        for machine in sorted(self._cluster.nodes):
            self._cluster.step(machine)

    def _taken(self, link: tuple[str, ...]) -> list[Sent]:
        """The messages on this link, off the wire."""
        source, target = (*map(int, link), 0, 0)[:2]
        wire, self._cluster.wire = self._cluster.wire, []
        taken = [sent for sent in wire if source in (0, sent[0]) and target in (0, sent[1])]
        self._cluster.wire = [sent for sent in wire if sent not in taken]
        return taken

    # --- looking ---------------------------------------------------------------------------------------

    def do_status(self) -> None:
        for machine, raft in sorted(self._cluster.nodes.items()):
            last = raft.log.last
            self.lines.append(
                f"{machine} {raft.role.value} term {raft.term} commit {raft.commit} "
                f"last {last.index}.{last.term} {_named(raft.configuration)}"
            )
            leadership = raft._leadership
            for peer, progress in sorted(leadership.peers.items()) if leadership is not None else ():
                forgot = "" if progress.whole else " forgot"
                flow = progress.flow.name.lower()
                self.lines.append(f"  {peer} {flow} match {progress.match} next {progress.next}{forgot}")

    def do_log(self, machine: str) -> None:
        disk = self._cluster.disks[int(machine)]
        if disk.base.index:
            self.lines.append(f"segments up to {disk.base.index}.{disk.base.term}")
        self.lines += [_entry(entry) for entry in disk.log[disk.base.index :]]


def run_case(text: str) -> str:
    """The case with what its commands print now."""
    script = Script()
    blocks = []
    for block in text.strip().split("\n\n"):
        asked = list(takewhile(lambda line: line != "----", block.splitlines()))
        for line in asked:
            if not line.startswith("#"):
                script.do(line)
        printed = script.lines or ["ok"]
        if any(not line.startswith("#") for line in asked):
            asked += ["----", *printed]
        blocks.append("\n".join(asked))
        script.lines.clear()
    return "\n\n".join(blocks) + "\n"


# --- in words --------------------------------------------------------------------------------------------


def _members(words: Iterable[str]) -> Configuration:
    words = list(words)
    voters = list(takewhile(lambda word: word != "learners", words))
    return configuration(map(int, voters), map(int, words[len(voters) + 1 :]))


def _named(members: Configuration) -> str:
    voters, learners = (" ".join(str(s.machine) for s in part) for part in (members.voters, members.learners))
    return "{" + voters + (f" | {learners}" if learners else "") + "}"


def _entry(entry: Entry) -> str:
    if entry.type in CONFIGURING:
        payload = _named(configuration_of(entry))
    else:
        payload = "noop" if entry.type == EntryType.NOOP else entry.payload.decode()
    return f"{entry.index}.{entry.term} {payload}"


def _entries(entries: Iterable[Entry]) -> str:
    return ", ".join(map(_entry, entries))


def told(message: Message) -> str:
    """A message in words; what is ordinary is left out."""
    match message:
        case RequestVote(term, pre, transfer, last_index, last_term, _):
            kind = "asks for a vote" + " if it were to campaign" * pre + " at the leader's wish" * transfer
            return f"{kind} in term {term}, last {last_index}.{last_term}"
        case VoteReply(term, pre, granted, match):
            kind = ("would vote" if pre else "votes") if granted else "refuses"
            return f"{kind} in term {term}, acknowledged {match.index}.{match.term}"
        case AppendEntries(term, round_, prev_index, prev_term, _, commit, _, entries):
            what = f"appends {_entries(entries)}" if entries else "heartbeat"
            rounds = f" round {round_}" if round_ else ""
            return f"term {term} after {prev_index}.{prev_term} commit {commit}{rounds} {what}"
        case AppendReply(term, round_, ok, prev_index, index, match):
            what = f"holds {index}" if ok else f"lacks {prev_index}, try after {index}"
            rounds = f" round {round_}" if round_ else ""
            return f"term {term}{rounds} {what}, acknowledged {match.index}.{match.term}"
        case InstallSegments(term, _, position, _):
            return f"term {term} fetch segments up to {position.index}.{position.term}"
        case TimeoutNow(term):
            return f"term {term} campaign now"


def _answer(answer: Answer) -> str:
    if isinstance(answer, Appended):
        return f"accepts {answer.count} from {answer.first} on" if answer.count else "accepts"
    return f"refuses: {answer.reason.value}"


def _became(machine: int, before: Known, now: Known) -> Iterable[str]:
    if (now.role, now.term, now.leader) != (before.role, before.term, before.leader):
        follows = "knows no leader" if now.leader is None else f"follows {now.leader}"
        yield f"{ROLES.get(now.role, follows)} in term {now.term}"
    if now.vote not in (0, machine) and (now.term, now.vote) != (before.term, before.vote):
        yield f"votes for {now.vote} in term {now.term}"


def _did(update: Update, before: Known) -> Iterable[str]:
    yield from map(_answer, update.answers)
    if update.install is not None:
        yield f"installs segments up to {update.install.index}.{update.install.term}"
    if update.truncate_from is not None:
        yield f"cuts its log from {update.truncate_from} on"
    if update.entries:
        yield f"writes {_entries(update.entries)}"
    if update.configuration not in (None, before.members):
        yield f"is governed by {_named(update.configuration or before.members)}"
    if update.commit != before.commit:
        yield f"commits {update.commit}"
    if update.fetch is not None:
        yield f"is to fetch segments up to {update.fetch.index}.{update.fetch.term}"
    for number, index in update.reads:
        yield f"may answer read {number} at {index}"
    for other in update.regressed:
        yield f"finds that {other} forgot what it acknowledged"
    if update.divergence is not None:
        yield f"finds that entry {update.divergence.index} differs from that of {update.divergence.leader}"
