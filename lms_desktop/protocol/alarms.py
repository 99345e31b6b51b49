"""What people who look after a machine must know of it: each alarm with its words, its remedy and what the
machine may not do meanwhile.

A node raises and clears alarms; they travel as their names, with the values of their words
(`local.RaisedAlarm`), and whoever shows them does so in the reader's language.
"""

from enum import Enum, Flag, auto
from typing import Final, NamedTuple

from lms_desktop.translation import N_


class Duty(Flag):
    """What a machine does in its school unless an alarm forbids it."""

    APPLY = auto()
    """Apply what is decided."""
    LEAD = auto()
    FEED = auto()
    """Give others what they lack of the log. Who may not has records that may be broken."""
    ACCUSE = auto()
    """Show other machines as those whose records differ."""
    RESTART = auto()
    """Be the machine from which the school goes on in a new epoch."""


ALL: Final = ~Duty(0)
HEALING: Final = N_(
    "Leave the machine on: it fetches what it lacks from the others by itself. If this comes again, its disk "
    "is failing: replace it."
)
REBUILD: Final = N_(
    "Keep this machine's data folder and what lies in it as evidence, and tell whoever looks after LMS "
    "Desktop. Then let it fetch everything anew: lms-desktop admin rebuild."
)
JOIN_AGAIN: Final = N_(
    "Let this machine join again with a new provisioning file (lms-desktop admin join FILE). What it holds "
    "is kept beside."
)


class _About(NamedTuple):
    """What an alarm is. Names in braces in `words` are values that come with it; `reason` is what a program
    said in English. `copes`: the machine goes on, or comes back, by itself."""

    name: str
    words: str
    remedy: str
    forbids: Duty = Duty(0)
    copes: bool = False


class Alarm(Enum):
    """All alarms there are. The value is the name on the wire."""

    words: str
    remedy: str
    forbids: Duty
    copes: bool

    def __new__(cls, name: str, words: str, remedy: str, forbids: Duty, copes: bool) -> "Alarm":
        alarm = object.__new__(cls)
        alarm._value_ = name
        alarm.words, alarm.remedy, alarm.forbids, alarm.copes = words, remedy, forbids, copes
        return alarm

    # --- records that differ, or may be broken ---

    DIFFERS = _About(
        "differs",
        N_("This machine's state differs from that of the voters at entry {index}. It applies nothing more."),
        REBUILD,
        ALL,
    )
    SPLIT = _About(
        "split",
        N_(
            "Half of the voters (machine {machines}) differ from this machine at entry {index}: no majority "
            "can confirm its records, and it writes nothing more."
        ),
        N_(
            "Compare the logs and the evidence of the machines that it names. On those that are broken run: "
            "lms-desktop admin rebuild. If too few are left then, run on a sound one: lms-desktop admin "
            "restart-school."
        ),
        Duty.APPLY | Duty.LEAD | Duty.FEED,
    )
    DIVERGENCE = _About(
        "divergence",
        N_(
            "Entry {index} of this machine differs from another machine's, as its log says. One of the two "
            "is broken or was altered."
        ),
        REBUILD,
        Duty.FEED,
    )
    FORK = _About(
        "fork",
        N_(
            "A member of staff was shown other records of this school than its computers have (entry "
            "{index}): the audit names them. Ask at which computer; keep its data folder."
        ),
        N_(
            "Run the doctor on the computer where they worked. If its records differ: lms-desktop admin "
            "rebuild."
        ),
    )
    HALTED = _About("halted", "{reason}", REBUILD, Duty.APPLY | Duty.LEAD | Duty.FEED | Duty.RESTART)
    UNPROVEN = _About(
        "unproven",
        N_(
            "Entry {index} came to this machine without its content, and no administrator erased it. This "
            "machine applies nothing more. Look at the machine that leads."
        ),
        REBUILD,
        ALL,
    )
    UNANNOUNCED = _About(
        "unannounced",
        N_(
            "This machine was given a ledger that no keeper announced, up to entry {index}. It applies "
            "nothing more."
        ),
        JOIN_AGAIN,
        ALL,
    )
    ALTERED = _About(
        "altered",
        N_(
            "The ledger of this machine is damaged on its disk ({reason}). No other machine votes, so it is "
            "not set aside."
        ),
        N_("Make a backup now, and check the disk."),
        Duty.FEED | Duty.RESTART,
    )
    OUTDATED = _About(
        "outdated",
        N_("The school now works by rules that this version of LMS Desktop lacks."),
        N_("Update this machine: install the newest version of LMS Desktop. Nothing on it is broken."),
        Duty.APPLY | Duty.LEAD | Duty.RESTART,
    )
    LOST_RECORDS = _About(
        "lost_records",
        N_(
            "Most keepers of this school were put back to an earlier copy of their disks. The machine "
            "“{machine}” still has the records that they lost, up to entry {index}. Rebuild and remove no "
            "machine, and write as little as you can until the school was restarted from that one."
        ),
        N_(
            "On the machine that it names run: lms-desktop admin restart-school. The others then follow by "
            "themselves, and have everything again."
        ),
    )

    # --- this machine and its school ---

    JOINING = _About(
        "joining",
        N_("The school has not let this machine in yet: {reason}"),
        N_("If this goes on, it needs a new provisioning file."),
        copes=True,
    )
    REMOVED = _About(
        "removed",
        N_("An administrator took this machine out of the school. What is done here waits."),
        N_(
            "If it is to take part again, run lms-desktop admin join FILE with a new provisioning file: what "
            "waits here then goes in."
        ),
        Duty.RESTART,
    )
    RESTARTED = _About(
        "restarted",
        N_(
            "This school was restarted on {day} from the machine “{machine}”, without this machine. Nothing "
            "reaches the school from here."
        ),
        JOIN_AGAIN,
    )
    RESTORED = _About(
        "restored",
        N_(
            "This school was restored from a backup on {day}, on the machine “{machine}”. This machine is of "
            "the time before: nothing reaches the school from here."
        ),
        JOIN_AGAIN,
    )
    RESTARTED_TWICE = _About(
        "restarted_twice",
        N_(
            "The school was restarted twice: this machine is of one, “{machine}” of the other. They refuse "
            "each other."
        ),
        N_(
            "Choose one of the two, and let the machines of the other join it again with a new provisioning "
            "file (lms-desktop admin join FILE). What they hold is kept beside."
        ),
    )
    REGRESSED = _About(
        "regressed",
        N_(
            "Machine {machines} has forgotten what it had confirmed, as after a disk was set back. It does "
            "not count until it has everything again."
        ),
        N_(
            "It comes back by itself. A machine that is reset at each start should be a guest seat: let it "
            "join with a room's provisioning file."
        ),
        copes=True,
    )
    FORGETFUL = _About(
        "forgetful",
        N_("These machines forget at each reboot what they held: {names}."),
        N_("Make them guest seats: give them a provisioning file for a room that is reset."),
    )

    # --- what keeps it from working as it should ---

    CLOCK = _About(
        "clock",
        N_("The clocks of this machine and of the other keepers are {minutes} min apart."),
        N_("Set the wrong one: until then this machine does not lead."),
        Duty.LEAD,
    )
    DISK = _About(
        "disk",
        N_("The disk is full, so nothing new can be saved. Nothing was lost."),
        N_("Make room on this machine's disk: it goes on by itself."),
    )
    FILES = _About(
        "files",
        N_("This machine has no room for more files: {reason}."),
        N_("Free some disk space on this machine; nothing stored is lost."),
    )
    BACKUP = _About(
        "backup",
        N_("No backup of the school has succeeded for two days on this machine. {reason}"),
        N_("Check the backup's folder, then back up now."),
    )
    OUTBOX = _About(
        "outbox",
        N_("The list of work waiting on this machine was damaged; it was kept as {file}."),
        N_("Ask those who worked here whether all they handed in is listed."),
        copes=True,
    )
    LEDGER = _About(
        "ledger",
        N_(
            "The ledger of this machine was damaged; it was kept as {file}, and a new one is fetched from "
            "the other machines."
        ),
        HEALING,
        copes=True,
    )
    SEGMENT = _About(
        "segment",
        N_("Segment {number} of this machine's ledger is damaged or cannot be read. It is fetched again."),
        HEALING,
        copes=True,
    )
    SEGMENTS_UNWRITTEN = _About(
        "segments_unwritten",
        N_("The ledger's older part cannot be written: {reason}."),
        N_("Check this machine's disk."),
        copes=True,
    )
    SEGMENTS_AWAITED = _About(
        "segments_awaited",
        N_("The older part of the ledger is awaited: {reason}."),
        N_("Switch on more machines of the school."),
        copes=True,
    )
    CONTENT_AWAITED = _About(
        "content_awaited",
        N_(
            "Entry {index} came to this machine without its content, and no purge that names it. It waits "
            "there, and asks the other machines for the entry."
        ),
        N_("Look at the machine that leads."),
        copes=True,
    )

    # --- other machines ---

    LEADER = _About(
        "leader",
        N_("Machine {machine} is not followed in this term: {reason}."),
        N_("Look at the machine that it names, its clock first."),
        copes=True,
    )
    FEED = _About(
        "feed",
        N_("Machine {machine} passed on {reason}. Nothing was taken from it, and others are asked."),
        N_("Look at the machine that it names: its log, its version, its disk."),
        copes=True,
    )
    STRANDED = _About(
        "stranded",
        N_("None of the keepers that this machine knows is there, but another machine is: {other}."),
        N_(
            "Switch one of them on; if they were replaced while this machine was off, let it join again with "
            "a new provisioning file: lms-desktop admin join FILE."
        ),
    )
    DROPPED = _About(
        "dropped",
        N_("Messages of other machines were dropped: {counts}."),
        N_("Run the doctor: it says why."),
        copes=True,
    )
    VERSIONS = _About(
        "versions",
        N_("This machine and machine {machines} cannot work together: their versions are too far apart."),
        N_("Update LMS Desktop on the machines whose version is older: Machines lists them."),
    )
    NEWER = _About(
        "newer",
        N_("The LMS Desktop service here is newer than this app, and tells what the app does not know."),
        N_("Close LMS Desktop here and open it again; if it comes back, update it."),
    )

    @classmethod
    def _missing_(cls, value: object) -> "Alarm":
        return cls.NEWER

    @property
    def unsound(self) -> bool:
        """Whether this machine's own records may be broken: it can be rebuilt."""
        return Duty.FEED in self.forbids


COMPARED: Final = frozenset((Alarm.DIFFERS, Alarm.SPLIT, Alarm.DIVERGENCE, Alarm.FORK, Alarm.STRANDED))
"""What comes of comparing with others. Where most keepers lost records, it names the wrong machines."""
