"""Sends numbered messages between peer transports, and records which ones arrive."""

from lms_desktop.node.transport.peer_transport import Sender
from lms_desktop.protocol.consensus import TimeoutNow
from tests.node.endpoints import Endpoint
from tests.support.polling import eventually


class Inbox:
    """Records the numbers that an endpoint receives, each carried as the term of a `TimeoutNow`."""

    def __init__(self, endpoint: Endpoint) -> None:
        self.messages: list[tuple[Sender, int]] = []
        endpoint.transport.on_message(
            TimeoutNow, lambda sender, message: self.messages.append((sender, message.term))
        )

    @property
    def values(self) -> list[int]:
        return [number for _, number in self.messages]


async def send_until_delivered(sender: Endpoint, to: Endpoint, inbox: Inbox, value: int) -> None:
    """Resend until the value arrives, because messages can be lost while connecting."""

    def arrived() -> bool:
        if value in inbox.values:
            return True
        sender.transport.send(to.number, TimeoutNow(value))
        return False

    await eventually(arrived)
