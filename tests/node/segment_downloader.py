"""Downloads the segments of a sample log from test peers."""

from collections.abc import Sequence
from random import Random

from lms_desktop.node.replication.segment_download import SegmentFetcher
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.protocol.consensus import Position
from tests.node.endpoints import Endpoint
from tests.node.storage.helpers import SIZE, configuration_of, make_entries
from tests.support.polling import eventually

ENTRIES = make_entries(4 * SIZE)
TARGET = Position(
    3 * SIZE, ENTRIES[3 * SIZE - 1].term, ENTRIES[3 * SIZE - 1].head, ENTRIES[3 * SIZE - 1].timestamp
)


class Downloader:
    """A fetcher that installs each segment and records its end position."""

    def __init__(self, endpoint: Endpoint, storage: LogStorage, sources: Sequence[int]) -> None:
        self.storage = storage
        self.installed: list[Position] = []
        self.failures: list[Exception] = []
        self.fetcher = SegmentFetcher(
            storage,
            endpoint.transport,
            lambda: sources,
            configuration_of,
            self.install,
            self.failures.append,
            Random(1),
        )

    def install(self, position: Position) -> None:
        self.storage.install(position)
        self.storage.commit()
        self.installed.append(position)

    async def download_all(self) -> None:
        self.fetcher.fetch_to(TARGET)
        await eventually(lambda: self.failures or (self.installed and self.installed[-1] == TARGET))
