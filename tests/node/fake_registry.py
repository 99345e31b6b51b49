"""A stand-in for the ledger's list of machines, for tests that validate log entries."""

from lms_desktop.protocol.consensus import Configuration, Entry
from lms_desktop.wire import InvalidDataError


class FakeRegistry:
    """A minimal `MachineRegistry`."""

    def __init__(self, applied: int, storage_nodes: set[int], enrolled: set[int]) -> None:
        self.applied = applied
        self._storage_nodes = storage_nodes
        self._enrolled = enrolled

    def is_storage_node(self, machine: int) -> bool:
        return machine in self._storage_nodes

    def is_enrolled(self, machine: int) -> bool:
        return machine in self._enrolled

    def configuration_of(self, entry: Entry) -> Configuration:
        raise InvalidDataError("This genesis belongs to another cluster.")
