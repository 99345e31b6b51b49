"""Model management records, shared by the app, the node and the subprocess that runs each job.

The subprocess writes one `ModelReport` per line of stdout, as JSON. All sizes are in bytes.
"""

from enum import StrEnum
from typing import Annotated, Final

from msgspec import Meta

from lms_desktop.errors import Text
from lms_desktop.wire import MAX_ARRAY_ITEMS, Record, Since

MAX_SOURCE_LENGTH: Final = 300
ModelSource = Annotated[str, Meta(max_length=MAX_SOURCE_LENGTH)]
"""The name of an installed or recommended model, or a Hugging Face repository. Never a path."""


class ModelAction(StrEnum):
    """What a job does. Only `LOOK_UP` and `DOWNLOAD` use the internet."""

    LIST = "list"
    LOOK_UP = "look_up"  # add a repository to the list, with its size
    DOWNLOAD = "download"  # and activate
    ACTIVATE = "activate"  # "" selects quoted passages
    REMOVE = "remove"


class ModelOption(Record):
    """An installed or downloadable model. `problem` says why this machine cannot run it, or is empty."""

    name: ModelSource
    description: Text
    size: int
    memory: int
    installed: bool
    problem: Text


class ModelInventory(Record, tag=True):
    """A machine's models and hardware.

    Attributes:
        active: The selected model, or "" for quoted passages. A model server matches none of `models`.
        recommended: The best model for this hardware, or "" if none can run.
    """

    models: Annotated[tuple[ModelOption, ...], Meta(max_length=MAX_ARRAY_ITEMS)]
    active: str
    recommended: str
    memory: int
    gpu_memory: int
    free_disk: int


class ModelProgress(Record, tag=True):
    """The progress of a download or a conversion. The files are being verified once `done` equals `total`."""

    done: int
    total: int
    converting: Annotated[bool, Since(2)] = False


class ModelJobFailed(Record, tag=True):
    """Why a job failed."""

    message: Text


ModelReport = ModelInventory | ModelProgress | ModelJobFailed
