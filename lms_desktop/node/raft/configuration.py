"""Who is in the cluster: majorities, changes of one voter at a time (§4.1), and which change comes next.

Voters are keepers: one while there are fewer than three keepers, then three, then five. Two and four voters
are only passed through, and only begun when both newcomers are whole. Raft's learners are keepers on their
way to a vote; all other machines are fed by each other and stand in no configuration. A voter that is to go
is replaced before it is demoted, and a learner leaves only once it has heard of it. When many are silent at
once (a power cut, a weekend) nothing is removed at all. One voter comes, or goes, or learners do: never two
of these in one change.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass

from lms_desktop.protocol.consensus import Configuration, ConfigurationError, Server


def majority(voters: int) -> int:
    """How many of so many voters decide."""
    return voters // 2 + 1


def agreed(values: Sequence[int]) -> int:
    """The highest value that a majority of `values` (one for each voter, at least one) has reached."""
    return sorted(values)[-majority(len(values))]


def won(voters: Collection[int], yes: Iterable[int]) -> bool:
    """Whether `yes` holds a majority of `voters`; who is no voter does not count."""
    return sum(1 for machine in yes if machine in voters) >= majority(len(voters))


def check_change(old: Configuration, new: Configuration) -> None:
    """Raises ConfigurationError unless every majority of `old` meets every majority of `new`."""
    if not new.voters:
        raise ConfigurationError("a configuration needs a voter")
    if new == old:
        raise ConfigurationError("the configuration is in force already")
    changed = set(old.voters) ^ set(new.voters)
    if len(changed) > 1:
        raise ConfigurationError(f"{len(changed)} voters change at once; at most one may")
    known = {s.machine: s.incarnation for s in old.voters + old.learners}
    for server in new.voters + new.learners:
        if known.get(server.machine, server.incarnation) != server.incarnation:
            raise ConfigurationError(f"machine {server.machine} must leave before its new incarnation joins")


class Configurations:
    """The configurations of the log: those above the commit index and the one in force at it.

    The last, `current`, is in force: `voters` are its machines, ascending, and `incarnations` those of each
    member.
    """

    def __init__(self, history: Sequence[tuple[int, Configuration]], commit: int) -> None:
        self._history = list(history) or [(0, Configuration((), ()))]
        self.committed(commit)
        self._in_force()

    @property
    def index(self) -> int:
        """The index of the entry that the configuration in force came with."""
        return self._history[-1][0]

    def votes(self, server: Server) -> bool:
        """Whether a majority may need this server: who leaves votes on until its leaving is committed."""
        return any(server in configuration.voters for _, configuration in self._history)

    def knows(self, machine: int) -> bool:
        """Whether this machine votes or learns by any configuration that is or may come back. While none is
        known, all do."""
        known = [configuration for _, configuration in self._history if configuration.voters]
        return not known or any(configuration.server(machine) is not None for configuration in known)

    def append(self, index: int, configuration: Configuration) -> None:
        """The entry at `index` brings a configuration."""
        self._history.append((index, configuration))
        self._in_force()

    def truncate(self, cut: int) -> bool:
        """The log is cut from `cut` on; whether that brought an earlier configuration back."""
        before = len(self._history)
        while len(self._history) > 1 and self._history[-1][0] >= cut:
            self._history.pop()
        self._in_force()
        return len(self._history) < before

    def committed(self, commit: int) -> bool:
        """Forget the configurations that can no longer come back; whether there was one."""
        before = len(self._history)
        while len(self._history) > 1 and self._history[1][0] <= commit:
            del self._history[0]
        return len(self._history) < before

    def ever_voting(self) -> set[int]:
        """The machines that vote by any configuration that is or may come back."""
        return {server.machine for _, configuration in self._history for server in configuration.voters}

    def _in_force(self) -> None:
        configuration = self.current = self._history[-1][1]
        self.voters = tuple(server.machine for server in configuration.voters)
        self.incarnations = {s.machine: s.incarnation for s in configuration.voters + configuration.learners}


# --- the next change: the leader asks each second, and proposes the answer -------------------------------


@dataclass(frozen=True, slots=True)
class Member:
    """An enrolled machine in its present incarnation.

    `whole`: it holds the ledger and every submission up to the index that its admission names. `alive`: it
    answered lately. `near`: it holds nearly all of the ledger. `steady`: it has been alive for a while
    without a gap. `lost`: it has been silent for so long that another keeper should take its place.
    """

    machine: int
    incarnation: bytes
    keeper: bool
    whole: bool
    alive: bool
    lost: bool = False
    near: bool = True
    steady: bool = True

    @property
    def server(self) -> Server:
        """The member as a configuration names it."""
        return Server(self.machine, self.incarnation)


def target(keepers: int) -> int:
    """How many voters so many keepers make."""
    if keepers < 3:
        return 1
    return 3 if keepers < 5 else 5


def next_configuration(
    configuration: Configuration, members: Sequence[Member], leader: int
) -> Configuration | None:
    """The next configuration; None if the present one is right, or nothing can be done now.

    `members` are all machines of the school, `leader`, which asks, among them.
    """
    known = {member.server: member for member in members}
    voters, learners = configuration.voters, configuration.learners
    wanted = target(sum(member.keeper for member in members))
    gone = [s for s in voters if s not in known]
    unfit = [s for s in voters if s in known and (not known[s].keeper or known[s].lost)]
    leaving = gone + unfit
    seats = max(0, wanted - (len(voters) - len(leaving))) if len(voters) <= wanted else 0
    enrolled = _enrol(configuration, known, seats, replacing=len(voters) >= wanted)
    if enrolled != configuration:
        return enrolled
    newcomers = [s for s in learners if known[s].keeper and known[s].whole and known[s].alive]
    needed = 2 if len(voters) % 2 and len(voters) < wanted else 1
    if seats and len(newcomers) >= needed:
        return Configuration.of([*voters, newcomers[0]], _without(learners, newcomers[0]))
    alive = [s for s in voters if s in known and known[s].alive]
    if len(alive) < majority(len(voters)):
        return None
    too_many = len(voters) > wanted
    if not too_many:
        leaving = gone if len(voters) > 1 else []  # who is gone never votes again: the rest fare no worse
    order = sorted(leaving, key=lambda server: (server in alive, server.machine == leader))
    if too_many:
        order += [s for s in voters if s not in alive]
        order += [s for s in reversed(voters) if s.machine != leader]
    for server in order:
        rest = _without(voters, server)
        if len(_without(alive, server)) >= majority(len(rest)):
            return Configuration.of(rest, [*learners, server] if server in known else learners)
    return None


def _enrol(
    configuration: Configuration, known: Mapping[Server, Member], seats: int, *, replacing: bool
) -> Configuration:
    """Keepers that are whole become learners for the free seats; who is one without need leaves once it is
    there to hear of it. An earlier incarnation leaves before the next comes."""
    learners = [s for s in configuration.learners if s in known]
    coming = [s for s in learners if known[s].keeper and known[s].alive][:seats]
    staying = [s for s in learners if s in coming or not (known[s].alive and known[s].near)]
    present = {s.machine for s in (*configuration.voters, *configuration.learners)}
    fit = [
        server
        for server, member in known.items()
        if member.keeper and member.whole and member.alive and (member.steady or not replacing)
    ]
    fresh = [server for server in fit if server.machine not in present]
    return Configuration.of(configuration.voters, [*staying, *fresh[: seats - len(coming)]])


def _without(servers: Sequence[Server], server: Server) -> list[Server]:
    return [s for s in servers if s != server]
