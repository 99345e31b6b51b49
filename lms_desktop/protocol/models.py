"""Model management records, shared by the app, the node and the subprocess that runs each job.

The subprocess writes one `ModelReport` per line of stdout, as JSON. All sizes are in bytes.
"""

from enum import StrEnum
from typing import Annotated, Final

from msgspec import Meta

from lms_desktop.errors import Text, Translatable
from lms_desktop.i18n import N_
from lms_desktop.wire import MAX_ARRAY_ITEMS, Record, Since, values_since

MAX_SOURCE_LENGTH: Final = 300
ModelSource = Annotated[str, Meta(max_length=MAX_SOURCE_LENGTH)]
"""The name of an installed or recommended model, or a Hugging Face repository. Never a path."""


FALLBACK_NOTICE: Final = N_(
    "The compact file of {name} ({compact} GB) is unavailable. The original ({size} GB) can be downloaded "
    "and converted instead, which briefly needs {disk} GB of disk space."
)
"""The message code with which a download job fails when it needs the user's consent to a larger download."""
FALLBACK_SUFFIX: Final = ":allow-original"
"""Appended to a download job's `ModelSource` once the user has given that consent."""


def needs_fallback_consent(error: Text) -> bool:
    """Return whether a job's error means: ask the user, then repeat the job with `FALLBACK_SUFFIX`."""
    return isinstance(error, Translatable) and error.code == FALLBACK_NOTICE


@values_since(CONVERSATIONS_ON=2, CONVERSATIONS_OFF=2)
class ModelAction(StrEnum):
    """What a job does. Only `LOOK_UP` and `DOWNLOAD` use the internet."""

    LIST = "list"
    LOOK_UP = "look_up"  # add a repository to the list, with its size
    DOWNLOAD = "download"  # and activate
    ACTIVATE = "activate"  # "" selects quoted passages
    REMOVE = "remove"
    CONVERSATIONS_ON = "conversations_on"  # for the selected model
    CONVERSATIONS_OFF = "conversations_off"


class ModelSetup(StrEnum):
    """How far a GPU host is with getting its first language model."""

    NONE = "none"  # it has one, it gets none, or its status message says what is wrong
    OFFERED = "offered"  # it has none, and no administrator has been asked
    DOWNLOADING = "downloading"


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
        recommended: The model for this hardware, or "" if none suits it. `why_no_model` then says why.
        holds_conversations: **Hold conversations** is on for the selected model.
    """

    models: Annotated[tuple[ModelOption, ...], Meta(max_length=MAX_ARRAY_ITEMS)]
    active: str
    recommended: str
    memory: int
    gpu_memory: int
    free_disk: int
    holds_conversations: Annotated[bool, Since(2)] = False
    why_no_model: Annotated[Text, Since(3)] = ""


class ModelProgress(Record, tag=True):
    """The progress of a download or a conversion. The files are being verified once `done` equals `total`."""

    done: int
    total: int
    converting: bool = False


class ModelJobFailed(Record, tag=True):
    """Why a job failed."""

    message: Text


ModelReport = ModelInventory | ModelProgress | ModelJobFailed
