"""Lets a test watch and drive nodes of several releases with this build's client."""

from contextlib import contextmanager
from unittest.mock import patch

from msgspec.structs import replace

from lms_desktop.cli import verify
from lms_desktop.client.connection.node_client import NodeClient
from lms_desktop.demo import nodes
from lms_desktop.protocol.local import VERSION, Hello
from lms_desktop.protocol.rpc import Call, decode_response, encode_call
from lms_desktop.wire import WireError, decode


class AnyReleaseClient(NodeClient):
    """Names its node's release in the handshake, as an app does once it has been opened again."""

    def _complete_handshake(self, connection, reply):
        version = decode_response(self.handshake, reply.response).version
        if version != self.handshake.version:
            self.handshake = replace(self.handshake, version=version)
            raise WireError(f"connecting again as {version}")
        super()._complete_handshake(connection, reply)

    def _send(self, connection, pending):
        if isinstance(pending.request, Hello):  # It may have been made before the node restarted.
            pending.frame = VERSION + encode_call(decode(Call, pending.frame[1:]).number, self.handshake)
        super()._send(connection, pending)


@contextmanager
def links_follow_releases():
    """Give an `AnyReleaseClient` to `verify` and to each new `DemoNode`. Other apps keep their release."""
    with (
        patch.object(nodes, "NodeClient", AnyReleaseClient),
        patch.object(verify, "NodeClient", AnyReleaseClient),
    ):
        yield
