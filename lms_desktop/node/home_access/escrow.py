"""Gives the gateway the key that opens a student's locked work after a passphrase reset."""

from lms_desktop.node.transport.local_server import LocalServer
from lms_desktop.protocol.local import GetEscrowKey
from lms_desktop.trust.locked_work import derive_escrow_key
from lms_desktop.trust.primitives import SigningKey


def serve_escrow_keys(machine: SigningKey, server: LocalServer) -> None:
    """Answer `GetEscrowKey`. Each computer derives its own keys, and only the gateway's are ever used."""

    async def answer(request: GetEscrowKey) -> bytes:
        return derive_escrow_key(machine, request.student).seed

    server.register(GetEscrowKey, answer)
