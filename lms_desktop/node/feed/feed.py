"""The feed: how a machine without a vote gets the ledger from any machine that has it.

It is a long poll (`Feed`): the answer waits until there are entries or a newer announcement, which a voter
signs each second and, at most every 50 ms, when more is decided. Entries are given up to an announced one
only, and a server passes on voters' announcements, never words of its own: so whoever is fed believes no
server. What it is given becomes decided here only up to an entry whose head a keeper of its own ledger
announced. A server that gives anything else lied: it is avoided for minutes, counted, and IT is told.

The feed is a tree that nobody plans: each server feeds at most 8 machines, and sends others on to those that
it feeds. Who is far behind is fed by a voter, which can announce any entry. A leader feeds nobody while other
voters are there: its cost does not grow with the class. Only who is starved, having had no news for long, is
not sent on: it may know none of the others, who came after its ledger ends.

A newcomer, whose ledger has not come to its own joining yet, knows no keepers to believe. It takes the first
announcement as it is, with those that follow, and holds the voter to it once the ledger names it. Whoever has
proven keepers of its own believes nobody else, even where all of them were replaced while it was off: then IT
is told.
"""

import asyncio
import contextlib
import logging
from collections import Counter, deque
from collections.abc import Callable, Sequence
from random import Random
from typing import Final, NoReturn

from lms_desktop.node.consensus.host import Host
from lms_desktop.node.consensus.judge import judge_fed
from lms_desktop.node.errors import PeerError
from lms_desktop.node.feed.gossip import Gossip
from lms_desktop.node.links.school_file import ThisMachine
from lms_desktop.node.links.transport import BAD_ANSWER, FALSE_FEED, Sender
from lms_desktop.node.machine.loop import end, to_beat
from lms_desktop.node.raft.types import Fed
from lms_desktop.node.storage.segment_format import SegmentDamaged
from lms_desktop.protocol.alarms import Alarm, Duty
from lms_desktop.protocol.consensus import Entry, Position
from lms_desktop.protocol.peers import MAX_FED, MAX_TIPS, FedElsewhere, FedEntries, FedSegments, Feed
from lms_desktop.trust.errors import TrustError
from lms_desktop.trust.signed import HeadAnnouncement

# --- the server ---
MAX_CLIENTS: Final = 8
MAX_BYTES: Final = 256 << 10
MAX_KEPT: Final = 256
SPACING: Final = 128
"""Entries between the announcements that are kept for machines that lag."""
PACE_S: Final = 0.05
RENEW_S: Final = 1.0


# --- the client ---
IDLE_S: Final = 0.25
LED_S: Final = 0.5
"""How often it looks whether a leader is still heard."""
BEHIND_S: Final = 3.0
DOUBTS: Final = 7
"""Announcements of no keeper of this ledger from one server: it lies, rather than knows of later keepers.
With 10 s between two, a machine that hears no keeper finds itself stranded first."""
TOLD_S: Final = 600.0
_log = logging.getLogger(__name__)


class FalseFeedError(Exception):
    """A server gave what no voter announced; says what."""


class _LeftError(Exception):
    """This server is of no use now; it is avoided for `backoff_s` seconds."""

    def __init__(self, backoff_s: float) -> None:
        super().__init__(backoff_s)
        self.backoff_s = backoff_s


class FeedServer:
    """Feeds other machines. Call `tick` every second, and `relay` what this node was fed."""

    def __init__(self, me: ThisMachine, host: Host, latest: HeadAnnouncement | None = None) -> None:
        """`latest`: the last announcement that was heard before this start."""
        self._school = me.school
        self._key = me.identity.signing
        self._host = host
        self._ledger = host.ledger
        self._links = host.links
        self._loop = asyncio.get_running_loop()
        self._kept: list[HeadAnnouncement] = []
        if latest is not None and latest.epoch == me.school.epoch and latest.index <= host.raft.commit:
            self._kept.append(latest)
        self._latest_at = float("-inf")
        self._stamp = 0
        self._fed: dict[int, float] = {}
        self._sent: dict[int, HeadAnnouncement] = {}
        self._waiting = 0
        self._news = asyncio.Event()
        self._planned: asyncio.TimerHandle | None = None
        self.upstream: int | None = None
        """Who feeds this machine: it is not fed back."""
        host.on_applied(lambda entries, outcomes: self._moved())
        host.on_role_change(self._moved)
        host.links.serve(Feed, self._give)

    async def close(self) -> None:
        if self._planned is not None:
            self._planned.cancel()

    @property
    def latest(self) -> HeadAnnouncement | None:
        """The furthest announcement of a voter whose entries are here; a voter signs its own."""
        if self._announces and (not self._kept or self._kept[-1].index < self._decided):
            self._keep(self._announcement(self._host.raft.log.position(self._decided)))
        return self._kept[-1] if self._kept else None

    @property
    def fed(self) -> tuple[int, ...]:
        """The machines that this one feeds."""
        late = self._loop.time() - self._host.timeouts.feed_stale_after_s
        return tuple(machine for machine, asked in self._fed.items() if asked >= late)

    def relay(self, announcement: HeadAnnouncement) -> None:
        """A voter's announcement, verified, whose entries are here."""
        self._latest_at = self._loop.time()
        if not self._kept or announcement.index >= self._kept[-1].index:
            self._keep(announcement)
            self._wake()

    def tick(self) -> None:
        """What is due every second."""
        self._fed = {machine: self._fed[machine] for machine in self.fed}
        self._sent = {machine: sent for machine, sent in self._sent.items() if machine in self._fed}
        if self._waiting:
            self._announce()

    # --- announcing ---

    def _moved(self) -> None:
        """More was decided, or another machine leads: whoever waits is told, at a bounded pace."""
        if self._waiting and self._planned is None and self._announces:
            due = max(self._loop.time(), self._latest_at + PACE_S)
            self._planned = self._loop.call_at(due, self._announce)

    def _announce(self) -> None:
        if self._planned is not None:
            self._planned.cancel()
            self._planned = None
        if self._announces and self._host.leader is not None:
            self.relay(self._announcement(self._host.raft.log.position(self._decided)))

    @property
    def _announces(self) -> bool:
        """Whether others believe this machine: a voter that is a keeper still."""
        return self._host.votes and self._ledger.is_keeper(self._host.machine)

    @property
    def _decided(self) -> int:
        """Applied here, and durable."""
        return min(self._host.applied, self._host.raft.log.stable)

    def _announcement(self, position: Position) -> HeadAnnouncement:
        self._stamp = max(self._stamp + 1, self._host.clock.utc_ms())
        return HeadAnnouncement(
            self._host.machine,
            self._school.epoch,
            self._host.raft.term,
            self._host.leader or 0,
            position.index,
            position.head,
            self._stamp,
            tuple(sorted(self._host.held())),
        ).sign(self._school.cluster_id, self._key)

    def _keep(self, announcement: HeadAnnouncement) -> None:
        kept = self._kept
        if len(kept) > 1 and kept[-1].index < kept[-2].index + SPACING:
            kept.pop()
        kept.append(announcement)
        if len(kept) > MAX_KEPT:
            del kept[0]

    def _wake(self) -> None:
        self._news.set()
        self._news = asyncio.Event()

    # --- giving ---

    async def _give(self, sender: Sender, asked: Feed) -> FedEntries | FedSegments | FedElsewhere:
        after = asked.after
        behind = self._decided - after > MAX_FED
        if not self._may_feed(sender.machine, behind, asked.starved):
            return self._elsewhere(sender.machine)
        if (ours := self._other_than(after, asked.head)) is not None:
            if not self._announces:
                raise PeerError("other_head", f"Entry {after} is another one here")
            return FedEntries((), self._announcement(ours).raw)
        base = self._host.raft.log.base
        if after < base.index:
            if self._announces:
                return FedSegments(self._announcement(base).raw, base.term, base.stamp)
            return self._elsewhere(sender.machine)
        if not behind:
            self._fed[sender.machine] = self._loop.time()
        give_up = self._loop.time() + asked.wait_ms / 1000
        while True:
            news = self._news
            if self._loop.time() >= self._latest_at + RENEW_S:
                self._announce()
            answer = self._answer(sender.machine, after)
            if answer is not None:
                return answer
            self._waiting += 1
            if self._decided > after:
                self._moved()
            try:
                async with asyncio.timeout_at(give_up):
                    await news.wait()
            except TimeoutError:
                return FedEntries((), None)
            finally:
                self._waiting -= 1

    def _other_than(self, index: int, head: bytes) -> Position | None:
        """What is decided here at that index, if it has another head: who asks has another ledger."""
        with contextlib.suppress(SegmentDamaged):  # it is healed; who asks checks what it fetches
            entry = self._host.entry(index) if index <= self._host.raft.commit else None
            if entry is not None and entry.head != head:
                return entry.position
        return None

    def _may_feed(self, machine: int, behind: bool, starved: bool) -> bool:
        host = self._host
        if not host.alarms.allow(Duty.FEED) or machine == self.upstream:
            return False
        others = [voter for voter in host.voters if voter != host.machine]
        if host.is_leader and not starved and any(map(self._links.is_online, others)):
            return False
        announces = self._announces and host.leader is not None
        # A voter that elects may lack what was decided (`rollback_check`).
        elects = host.leader is None and machine in host.voters
        if (
            not announces
            and not elects
            and self._loop.time() > self._latest_at + self._host.timeouts.feed_stale_after_s
        ):
            return False
        fed = self.fed
        return (behind and announces) or machine in fed or len(fed) < MAX_CLIENTS

    def _elsewhere(self, asking: int) -> FedElsewhere:
        """Who may feed it instead: whom this machine feeds, and voters that do not lead."""
        host = self._host
        voters = [each for each in host.voters if each not in (host.leader, host.machine, asking)]
        online = [voter for voter in voters if self._links.is_online(voter)]
        found = dict.fromkeys([*online, *(each for each in self.fed if each != asking)])
        return FedElsewhere(tuple(found)[:MAX_TIPS])

    def _answer(self, machine: int, after: int) -> FedEntries | FedElsewhere | None:
        """What is news to a machine that has the entries up to `after`, None where nothing is."""
        if not self._kept:
            return None
        latest = self._kept[-1]
        if latest.index <= after:
            if self._sent.get(machine) is latest:
                return None
            self._sent[machine] = latest
            return FedEntries((), latest.raw)
        stop = min(latest.index, after + MAX_FED)
        found = self._host.raft.entries(after + 1, stop + 1, MAX_BYTES)
        last = found[-1].index
        if last < latest.index:
            if self._announces:
                latest = self._announcement(self._host.raft.log.position(last))
            else:
                proven = [each for each in self._kept if after < each.index <= last]
                if not proven:
                    return self._elsewhere(machine)
                latest = proven[-1]
        self._sent[machine] = latest
        return FedEntries(tuple(each for each in found if each.index <= latest.index), latest.raw)


class FeedClient:
    """Has this machine fed while no leader speaks to it: `start` it; `close` ends it.

    It asks one server at a time, at random, where it is sent to or whom it hears, and leaves one that is
    silent for 3 s, whose connection ends, or whose news is no news. `fetch` begins to fetch the log as
    segments up to a position; False where none ends there."""

    def __init__(
        self,
        me: ThisMachine,
        host: Host,
        gossip: Gossip,
        server: FeedServer,
        fetch: Callable[[Position], bool],
    ) -> None:
        self._school = me.school
        self._host = host
        self._ledger = host.ledger
        self._links = host.links
        self._news = gossip.news
        self._server = server
        self._fetch = fetch
        self._random = Random()
        self._loop = asyncio.get_running_loop()
        self._task: asyncio.Task[None] | None = None
        self._tips: Sequence[int] = ()
        self._avoided: dict[int, float] = {}
        self._said: dict[int, tuple[int, int]] = {}
        self._doubts: Counter[int] = Counter()
        self._unproven: HeadAnnouncement | None = None
        self._proof_due = 0.0
        self._goals: deque[tuple[float, int]] = deque(maxlen=64)
        self._began = self._loop.time()
        self._newcomer = False
        self._news_at = float("-inf")
        self._lied_at = float("-inf")
        self.lies: Counter[int] = Counter()
        """How often each machine gave what no voter announced."""

    def start(self) -> None:
        self._began = self._loop.time()
        self._newcomer = not self._ledger.is_enrolled(self._host.machine)
        self._task = self._loop.create_task(self._run())

    async def close(self) -> None:
        await end(self._task)

    @property
    def upstream(self) -> int | None:
        """The machine that feeds this one."""
        return self._server.upstream

    # --- whom to ask ---

    async def _run(self) -> None:
        while True:
            try:
                self._forget()
                self._look_for_strangers()
                unled = self._host.leadership.unled
                if not unled and self._ledger.keeper(self._host.leader or 0) is not None:
                    self._newcomer = False  # a leader that its ledger knows brings it up to date
                machine = self._choose() if unled else None
                if machine is None:
                    await asyncio.sleep(to_beat(LED_S))
                else:
                    await self._follow(machine)
            except Exception:
                _log.exception("the feed failed")
                await asyncio.sleep(self._host.timeouts.feed_request_timeout_s)

    def _forget(self) -> None:
        now = self._loop.time()
        self._avoided = {machine: until for machine, until in self._avoided.items() if until > now}
        if now > self._news_at + self._host.timeouts.feed_request_timeout_s:
            self._host.leadership.announced(None, ())
        if now > self._lied_at + TOLD_S:
            self._host.alarms.clear(Alarm.FEED)

    def _look_for_strangers(self) -> None:
        """Where all machines that this one knows were replaced, it is offered nothing: it only refuses those
        that took their place."""
        if self._host.leader is not None:
            self._host.alarms.clear(Alarm.STRANDED)
            return
        attempts = self._links.admission.attempts
        since = self._host.clock.utc_ms() - self._host.timeouts.feed_isolation_timeout_s * 1000
        if attempts and attempts[-1].last_ms > since and self._alone:
            self._host.alarms.set(Alarm.STRANDED, other=attempts[-1].address)

    def _choose(self) -> int | None:
        """Where it was sent to; else a voter that it hears and that does not lead; else who else it hears;
        else anyone. While it is starved any voter first: those that it is sent to may pass nothing on."""
        peers = [peer for peer in self._links.peers if peer not in self._avoided]
        heard = [peer for peer in peers if self._links.is_online(peer)]
        leaders = {machine for machine, news in self._news.items() if news.status.role == "leader"}
        leaders.add(self._host.leader or 0)
        voters = self._host.voters
        for choice in (
            [peer for peer in heard if peer in voters and self._starved],
            [tip for tip in self._tips if tip in peers],
            [peer for peer in heard if peer in voters and peer not in leaders],
            [peer for peer in heard if peer not in leaders],
            heard,
            peers,
        ):
            if choice:
                return self._random.choice(choice)
        return None

    @property
    def _starved(self) -> bool:
        return (
            self._loop.time() > max(self._began, self._news_at) + self._host.timeouts.feed_leader_fallback_s
        )

    # --- one server ---

    async def _follow(self, machine: int) -> None:
        """Take what this machine gives until it is of no use."""
        self._tips = ()
        self._server.upstream = machine
        try:
            await self._take_all(machine)
        except _LeftError as left:
            self._avoid(machine, left.backoff_s)
        except PeerError as error:
            _log.info("machine %d does not feed this one: %s", machine, error)
            if error.code == BAD_ANSWER:
                self._accuse(machine, "something else than a feed")
            else:
                self._avoid(machine, self._host.timeouts.feed_unreachable_backoff_s)
        except (FalseFeedError, TrustError) as lie:
            self._accuse(machine, str(lie))
        finally:
            self._server.upstream = None

    def _avoid(self, machine: int, backoff_s: float) -> None:
        self._avoided[machine] = self._loop.time() + backoff_s

    def _accuse(self, machine: int, what: str) -> None:
        self._avoid(machine, self._host.timeouts.feed_invalid_backoff_s)
        self._lied_at = self._loop.time()
        self.lies[machine] += 1
        self._links.dropped.note(FALSE_FEED, machine)
        self._host.alarms.set(Alarm.FEED, machine=machine, reason=what)
        _log.error("machine %d gives a false feed: %s", machine, what)

    async def _take_all(self, machine: int) -> None:
        current_until = self._loop.time() + self._host.timeouts.feed_stale_after_s
        reached = -1
        while self._host.leadership.unled:
            self._hold_to_word()
            decided = self._decided()
            question = Feed(decided.index, decided.head, self._host.timeouts.feed_poll_ms, self._starved)
            answer = await self._links.request(machine, question, self._host.timeouts.feed_request_timeout_s)
            if isinstance(answer, FedElsewhere):
                self._tips = [each for each in answer.machines if each != self._host.machine]
                raise _LeftError(self._host.timeouts.feed_busy_backoff_s)
            if isinstance(answer, FedSegments):
                said = HeadAnnouncement.parse(answer.announcement)
                if said.index > decided.index:
                    self._check(said)
                    if not self._fetch(Position(said.index, answer.term, said.head, answer.stamp)):
                        raise FalseFeedError("a segment that ends where none does")
                    if decided.index > reached:
                        reached = decided.index
                        current_until = self._loop.time() + self._host.timeouts.feed_segment_timeout_s
                await asyncio.sleep(IDLE_S)
            elif await self._take(decided, answer) or self._host.raft.commit > decided.index:
                current_until = self._loop.time() + self._host.timeouts.feed_stale_after_s
            if self._loop.time() > current_until:
                raise _LeftError(self._host.timeouts.feed_stale_backoff_s)

    # --- what it gives ---

    def _decided(self) -> Position:
        """The last entry that is decided here."""
        return self._host.raft.log.position(self._host.raft.commit)

    async def _take(self, decided: Position, fed: FedEntries) -> bool:
        """Hand over what follows `decided`; returns whether a proven announcement came that is news. Raises
        FalseFeedError, TrustError."""
        said = HeadAnnouncement.parse(fed.announcement) if fed.announcement is not None else None
        if said is not None and said.index > decided.index:
            proven = self._check(said)
            await self._take_entries(decided, fed.entries, said, proven)
        elif fed.entries:
            raise FalseFeedError("entries that no voter announced")
        else:
            proven = said is not None and self._is_proven(said)
            if said is not None and self._contradicts(said):
                if proven:
                    raise _LeftError(self._host.timeouts.feed_stale_backoff_s)
                self._doubt(said)
        if said is None or not proven or not self._is_news(said):
            return False
        if (said.index, said.head) == (decided.index, decided.head):
            self._server.relay(said)  # nothing was written, but others must hear that the voters are there
        return True

    def _contradicts(self, said: HeadAnnouncement) -> bool:
        """Whether another entry is announced than the one that is decided here."""
        entry = self._host.entry(said.index)
        return entry is not None and entry.head != said.head

    async def _take_entries(
        self, decided: Position, entries: Sequence[Entry], said: HeadAnnouncement, proven: bool
    ) -> None:
        """Hand over what follows `decided`, if it leads to what is announced. Raises FalseFeedError."""
        if not entries or (entries[-1].index, entries[-1].head) != (said.index, said.head):
            raise FalseFeedError("entries that no voter announced")
        if self._host.raft.log.check(decided, entries) is not None:
            raise FalseFeedError("entries that do not follow each other")
        refusal = judge_fed(entries, self._host.raft.configuration, self._host)
        if refusal is not None:
            raise FalseFeedError(f"entries that no voter accepts: {refusal}")
        if not self._host.full:
            self._host.step(Fed(entries, said.index, said.head))
        await asyncio.sleep(0)  # the host's turn comes first
        if self._host.raft.commit < said.index:
            await asyncio.sleep(IDLE_S)  # its disk is full, or a leader speaks to it after all
        elif proven:
            self._unproven = None  # what came before leads to the same head
            self._newcomer = False
            self._server.relay(said)

    def _check(self, said: HeadAnnouncement) -> bool:
        """Whether what `said` announces is proven; False for a newcomer, which cannot know and takes it all
        the same. Raises FalseFeedError, _LeftError for a voter that the ledger does not name yet."""
        if self._is_proven(said):
            self._host.alarms.clear(Alarm.STRANDED)
            return True
        if not self._knows_nobody and self._unproven is None:
            self._doubt(said)
        self._unproven = said
        self._proof_due = self._loop.time() + self._host.timeouts.feed_isolation_timeout_s
        return False

    def _is_proven(self, said: HeadAnnouncement) -> bool:
        """Whether a keeper of this machine's ledger announced this; False where the ledger does not name the
        voter as one. Raises FalseFeedError."""
        if said.epoch != self._school.epoch:
            raise FalseFeedError("an announcement of another epoch")
        record = self._ledger.keeper(said.voter)
        if record is None:
            return False
        if not said.verify(self._school.cluster_id, record.signing_public):
            raise FalseFeedError("an announcement that its voter did not sign")
        return True

    def _doubt(self, said: HeadAnnouncement) -> NoReturn:
        """Its voter is no keeper by this ledger. Raises FalseFeedError, _LeftError where it may have become
        one later: others are asked."""
        record = self._ledger.machine(said.voter)
        upstream = self._server.upstream or 0
        if self._alone:
            self._host.alarms.set(Alarm.STRANDED, other=said.voter)
        else:
            self._doubts[upstream] += 1
            if self._doubts[upstream] >= DOUBTS:
                raise FalseFeedError("an announcement of a machine that is no keeper")
        if record is not None and not record.active:
            raise FalseFeedError("an announcement of a machine that was taken out of the school")
        raise _LeftError(self._host.timeouts.feed_stale_backoff_s)

    @property
    def _knows_nobody(self) -> bool:
        """Whether this machine cannot know by its own ledger whom to believe. One that votes always can: what
        it acknowledged must not give way to a stranger's word."""
        if not self._newcomer or self._host.votes:
            return False
        return self._alone or not self._ledger.is_enrolled(self._host.machine)

    @property
    def _alone(self) -> bool:
        """Whether no keeper of this machine's ledger was heard since it began, nor for long."""
        timeout_s = self._host.timeouts.feed_isolation_timeout_s
        return self._loop.time() > self._began + timeout_s and not any(
            self._links.heard_within(keeper, timeout_s) for keeper in self._ledger.keepers()
        )

    def _hold_to_word(self) -> None:
        """What was taken unproven is proven by the next announcement of a keeper of this ledger, or once the
        ledger names the voter, who may have become a keeper later than that. Where neither comes, nobody
        but that server ever said so."""
        said = self._unproven
        if said is None or self._host.applied < said.index:
            return
        record = self._ledger.keeper(said.voter)
        if record is not None:
            self._unproven = None
            proven = said.verify(self._school.cluster_id, record.signing_public)
        else:
            proven = self._knows_nobody or self._loop.time() < self._proof_due
        if not proven:
            self._unproven = None
            self._host.alarms.set(Alarm.UNANNOUNCED, index=said.index)

    def _is_news(self, said: HeadAnnouncement) -> bool:
        """Whether it says more than what is known, and as much as voters told this machine themselves; then
        who leads and who holds what is noted."""
        when = said.term, said.stamp  # a voter whose clock was set right begins anew in the next term
        if when <= self._said.get(said.voter, (0, 0)):
            return False
        self._said[said.voter] = when
        if said.index < self._goal():
            return False
        self._news_at = self._loop.time()
        if said.term >= self._host.raft.term:
            self._host.leadership.announced(said.leader or None, said.holders)
        return True

    def _goal(self) -> int:
        """How far two voters (or the only one) said some seconds ago that they are."""
        now = self._loop.time()
        voters = self._host.voters
        applied = sorted(
            (self._news[each].status.applied for each in voters if each in self._news), reverse=True
        )
        goal = applied[min(1, len(voters) - 1)] if len(applied) > min(1, len(voters) - 1) else 0
        if not self._goals or goal > self._goals[-1][1]:
            self._goals.append((now, goal))
        while len(self._goals) > 1 and self._goals[1][0] <= now - BEHIND_S:
            self._goals.popleft()
        since, goal = self._goals[0]
        return goal if since <= now - BEHIND_S else 0
