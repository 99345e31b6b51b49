"""How long the app waits for its node and for the cluster."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class ClientTimeouts:
    """The timeouts of a `NodeClient` and of the sessions on it, in seconds.

    Attributes:
        handshake_s: For the node's hello on a new connection, before reconnecting.
        call_s: For the reply to a request that sets no timeout of its own.
        download_s: For autosaves or an old command that the node reads from a storage node. The node gives up
            much sooner unless data is arriving.
        outbox_s: For the node to store a write durably in its outbox.
        piece_s: For the next piece of a file to cross the connection to a gateway.
        quorum_s: For a write to commit, before checking that there is a quorum to wait for.
        commit_s: For a write to commit, before reporting it as pending.
        first_sign_in_s: For a new user's keys to commit.
        receipt_s: For a submission's receipt.
        tutor_silence_s: Between two updates of a tutor answer, before abandoning it.
        tutor_commit_s: For a finished tutor exchange to commit, before showing it as pending.
    """

    handshake_s: float = 3.0
    call_s: float = 10.0
    download_s: float = 600.0
    outbox_s: float = 20.0
    quorum_s: float = 1.5
    commit_s: float = 10.0
    first_sign_in_s: float = 30.0
    receipt_s: float = 10.0
    tutor_silence_s: float = 310.0
    tutor_commit_s: float = 1.5
    piece_s: float = 90.0


INTERACTIVE = ClientTimeouts()
"""For a user at the screen, who should learn within seconds that a write is pending."""

UNATTENDED = ClientTimeouts(
    call_s=90.0,
    outbox_s=90.0,
    quorum_s=5.0,
    commit_s=90.0,
    first_sign_in_s=90.0,
    receipt_s=90.0,
    tutor_commit_s=90.0,
)
"""For scripts and tests, which need the final result even on a busy computer or during an election."""

REMOTE = ClientTimeouts(handshake_s=20.0, call_s=30.0, outbox_s=60.0)
"""For a device that reaches the gateway over a slow internet connection."""
