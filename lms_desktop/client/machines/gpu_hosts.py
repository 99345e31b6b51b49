"""What administrators are told about the language model that a new GPU host downloads."""

from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.machines.machines import MachineUpdate


def can_give_model(session: Session) -> bool:
    """Return whether the school can record that a host should get a model."""
    return session.supports(MachineUpdate(1, None, None, True, False, gets_model=True))


def describe_download(session: Session) -> str:
    """Say what a GPU host that gets a model will download."""
    if not can_give_model(session):
        return _(
            "Until every computer is updated, it downloads no language model by itself. To add one, sign in "
            "on it and choose Language models."
        )
    return _(
        "It downloads the language model SmolLM3 from Hugging Face (1.9 GB, or 6.2 GB with the GPU "
        "add-on), or copies another GPU host's model. It downloads nothing if it already has a model or a "
        "model server, or has less than 8 GB of memory. No school data is sent."
    )
