"""Term, vote and role of one server (§3.4): how it comes from following over a question and a campaign to
leadership.

The question (PreVote, §9.6) is whether a campaign would be won: whoever hears a leader says nothing, so that
nobody deposes a healthy one. Votes and questions leave as promises: not before what they rest on is durable.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from lms_desktop.node.raft.configuration import won
from lms_desktop.node.raft.replica import Promises, Replica
from lms_desktop.node.raft.types import RaftRole, RandomSource, Settings
from lms_desktop.protocol.consensus import HardState, RequestVote, Server, VoteReply

LONG_AGO: Final = -(1 << 62)


class Campaign:
    """What a candidate asked for, and who said yes: one campaign, or (`request.pre`) the question whether it
    would be won.

    `ballot` is the write that makes the candidate's vote for itself durable; before that it does not count.
    """

    def __init__(self, request: RequestVote, ballot: int) -> None:
        self.request = request
        self.ballot = ballot
        self._yes: list[int] = []

    def awaits(self, machine: int, reply: VoteReply) -> bool:
        """Whether this is a vote in this campaign, and the machine's first."""
        ours = reply.pre == self.request.pre and reply.term == self.request.term
        return ours and machine not in self._yes

    def add(self, machine: int) -> None:
        """It said yes."""
        if machine not in self._yes:
            self._yes.append(machine)

    def won(self, voters: Collection[int]) -> bool:
        """Whether a majority said yes."""
        return won(voters, self._yes)


class Election:
    """Times are the caller's `now`, in milliseconds. `promised` tells that term or vote changed, `regressed`
    who has forgotten what it acknowledged; both are for the owner to take back."""

    def __init__(
        self,
        server: Server,
        state: HardState,
        replica: Replica,
        promises: Promises,
        random: RandomSource,
        settings: Settings,
        now: int,
    ) -> None:
        self.term = state.term
        self.vote = state.vote
        self.role = RaftRole.FOLLOWER
        self.leader: int | None = None
        self.eligible = True
        self.decided = 0  # up to where others remember that the log is
        self.deadline = now  # when to campaign
        self.promised = False
        self.regressed: list[int] = []
        self._heard = now  # from a leader, or from nobody: a fresh node listens for a full timeout too
        self._led = False  # whether anybody was seen to lead in this term, if only for a while
        self._muted: tuple[int, int] | None = None
        self._campaign: Campaign | None = None
        self._server = server
        self._alone = (server.machine,)
        self._replica = replica
        self._promises = promises
        self._random = random
        self._span = settings.election_ms
        self._heartbeat = settings.heartbeat_ms
        self.wait(now)

    @property
    def whole(self) -> bool:
        """Whether this server still holds all that it is known to have acknowledged, and what was decided."""
        replica = self._replica
        known = replica.matches.of(self._server.machine)
        return replica.match >= known and replica.log.last.index >= self.decided

    @property
    def _may_campaign(self) -> bool:
        return self._replica.configurations.votes(self._server) and self.eligible and self.whole

    # --- following -------------------------------------------------------------------------------------

    def _hears_leader(self, now: int) -> bool:
        """Whether a leader lives, as far as known here."""
        return self.role is RaftRole.LEADER or now - self._heard < self._span

    def wait(self, now: int) -> None:
        """Draw the time of the next campaign. A sole voter has nobody to wait for but its disk."""
        self.deadline = now + self._span + self._turn(self._span)
        if self._replica.configurations.voters == self._alone and self.role is RaftRole.FOLLOWER:
            self.deadline = now if self._may_campaign else self.deadline

    def _turn(self, span: int) -> int:
        """A delay below `span`. The followers of a leader take turns, by their numbers and with a pause
        between, so that they do not split the vote. Where nobody is followed, chance alone decides."""
        me, voters = self._server.machine, self._replica.configurations.voters
        if self.leader is None or self.leader not in voters or me not in voters:
            return self._random.randrange(span)
        slot = span // len(voters)
        ahead = voters.index(me) - (self.leader < me)  # the voters ascend
        return ahead * slot + self._random.randrange(slot // 2 + 1)

    def listen(self, now: int) -> None:
        """Time has passed unnoticed: as if a leader had been heard just now."""
        self._heard = now
        self.wait(now)

    def follow(self, term: int, leader: int | None, now: int) -> None:
        """Be a follower in `term`, which is not below the present one."""
        if term > self.term:
            self.term = term
            self.vote = 0
            self._led = False
            self.promised = True
            self._promises.void()
        if self.role is RaftRole.LEADER:
            self._heard = LONG_AGO  # its leadership is over: nobody to protect
        self.role = RaftRole.FOLLOWER
        self.leader = leader
        self._campaign = None
        self.wait(now)

    def accept_leader(self, sender: int, term: int, now: int) -> bool:
        """Follow whoever says that it leads in `term`, not below the present one; whether to believe it. A
        machine that this log does not name may lead by a later configuration, once no other leader lives."""
        if self._muted == (sender, term) or (term == self.term and self.role is RaftRole.LEADER):
            return False
        if (
            sender != self.leader
            and self._hears_leader(now)
            and not self._replica.configurations.knows(sender)
        ):
            return False
        if term > self.term or self.role is not RaftRole.FOLLOWER or self.leader is None:
            self.follow(term, sender, now)
        elif self.leader != sender:
            return False
        self._led = True
        self.listen(now)
        return True

    def mute(self, leader: int, term: int) -> None:
        """Hear nothing more of that leader in that term."""
        self._muted = (leader, term)
        if self.leader == leader and self.term == term:
            self.leader = None
            self._heard = LONG_AGO

    def lose_leader(self, now: int) -> None:
        """The link to the leader broke. If it lives, its next heartbeat comes by another; if this link alone
        is broken, the others hear it, and say nothing when they are asked."""
        self._heard = LONG_AGO
        soon = now + self._heartbeat + self._turn(self._span // 2)
        self.deadline = min(self.deadline, soon)

    # --- campaigns -------------------------------------------------------------------------------------

    def campaign(self, now: int, ballot: int, *, pre: bool, transfer: bool = False) -> None:
        """Ask for votes, or (`pre`) whether they would be given. `ballot` is the write that this step will
        ask for."""
        if not self._may_campaign:
            self.follow(self.term, self.leader, now)
            return
        me, voters = self._server.machine, self._replica.configurations.voters
        pre = pre and voters != (me,)
        self.role = RaftRole.PRECANDIDATE if pre else RaftRole.CANDIDATE
        self.leader = None
        if not pre:
            self.term += 1
            self.vote = me
            self._led = False
            self.promised = True
        last = self._replica.log.last
        term = self.term + 1 if pre else self.term
        request = RequestVote(term, pre, transfer, last.index, last.term, self._replica.match)
        self._campaign = Campaign(request, ballot)
        if pre:
            self._campaign.add(me)
        for machine in voters:
            if machine != me:
                self._promises.make(machine, request)
        self.wait(now)

    def persisted(self, seq: int, now: int, ballot: int) -> bool:
        """Writes up to `seq` are durable, perhaps the own vote with them; whether that wins the election."""
        campaign = self._campaign
        if campaign is None or seq < campaign.ballot:
            return False
        campaign.add(self._server.machine)
        return self._won(campaign, now, ballot)

    def on_vote_reply(self, sender: int, reply: VoteReply, now: int, ballot: int) -> bool:
        """An answer; whether it wins the election. Only voters were asked."""
        if sender not in self._replica.configurations.voters:
            return False
        if not reply.granted:
            if reply.term > self.term:
                self.follow(reply.term, None, now)
            return False
        campaign = self._campaign
        if campaign is None or not campaign.awaits(sender, reply):
            return False
        if reply.match < self._replica.matches.of(sender):
            if not reply.pre:  # a late answer to an earlier round would say less without a fault
                self.regressed.append(sender)
            return False
        campaign.add(sender)
        return self._won(campaign, now, ballot)

    def _won(self, campaign: Campaign, now: int, ballot: int) -> bool:
        if not campaign.won(self._replica.configurations.voters):
            return False
        if campaign.request.pre:
            self.campaign(now, ballot, pre=False)
            return False
        self.role = RaftRole.LEADER
        self.leader = self._server.machine
        self._campaign = None
        return True

    # --- votes -----------------------------------------------------------------------------------------

    def on_request_vote(self, sender: int, request: RequestVote, now: int) -> None:
        """Answer who asks for a vote, unless a leader lives (§4.2.3): nobody deposes it but whom it hands
        over to, and that is a machine of the configuration."""
        protects = self._hears_leader(now)
        if protects and not request.transfer:
            return
        if protects and not self._replica.configurations.knows(sender):
            return
        if request.term > self.term and not request.pre:
            self.follow(request.term, None, now)
        last = self._replica.log.last
        if request.pre:
            granted = request.term > self.term
        else:
            granted = request.term == self.term and not self._led and self.vote in (0, sender)
        current = (request.last_term, request.last_index) >= (last.term, last.index)
        silent = self.leader is not None and not protects
        if silent and not current and sender in self._replica.configurations.voters:
            self.deadline = now  # its turn is lost for its shorter log: do not wait for the own
        granted = granted and current and self.whole
        if granted and request.match < self._replica.matches.of(sender):
            granted = False
            if not request.pre and self.vote != sender:  # else perhaps a late copy of what was granted
                self.regressed.append(sender)
        if granted and not request.pre:
            if self.vote != sender:
                self.vote = sender
                self.promised = True
            self.wait(now)
        term = request.term if granted else self.term
        self._promises.make(sender, VoteReply(term, request.pre, granted, self._replica.match))
