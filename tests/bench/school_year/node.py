"""A node without a tutor worker that also takes commands in bulk from a file, bypassing the outbox.

Every signature and rule is still checked. It runs as a script, so that it imports no benchmark code.
"""

import sys
from pathlib import Path
from unittest.mock import patch

from msgspec import msgpack

from lms_desktop.cli.main import main
from lms_desktop.node.app_service import AppService
from lms_desktop.node.tutoring.service import TutorService
from lms_desktop.protocol.local import GetCommandResult
from lms_desktop.trust.envelope import Envelope, encode_payload
from lms_desktop.trust.manifest import chunk_hash

_command_result = AppService._command_result


def _propose_batch(service: AppService, request: GetCommandResult) -> object:
    batch = Path(sys.argv[sys.argv.index("--data") + 1]).with_name("batch")
    if batch.exists():
        envelopes, blobs = msgpack.decode(batch.read_bytes())
        batch.unlink()
        for manifest, chunk in blobs:
            service._store.put_chunk(chunk_hash(chunk), chunk)
            service._store.put_manifest(manifest)
        assert service.proposals.submit([(Envelope.parse(raw), encode_payload(raw, [])) for raw in envelopes])
    return _command_result(service, request)


if __name__ == "__main__":
    with (
        patch.object(AppService, "_command_result", _propose_batch),
        patch.object(TutorService, "_update_desired_worker", lambda _service: None),
    ):
        sys.exit(main())
