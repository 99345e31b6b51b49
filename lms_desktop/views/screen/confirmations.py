"""Confirms a change without claiming that other people can see it while it waits to sync."""

from lms_desktop.client.errors import NodeUnreachableError
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.views.widgets.notifications import Notifier, ToastAction


async def notify_done(
    session: Session, messages: Notifier, text: str, *, action: ToastAction | None = None
) -> None:
    """Show `text` as a success, or as waiting to sync if the user's changes cannot commit at present.

    It asks the outbox, so it also suits an action that sends several commands or returns no `WriteResult`.
    """
    try:
        is_waiting = bool(await session.uncommitted_ids()) and not (await session.status()).quorum
    except NodeUnreachableError:
        is_waiting = True  # The change is stored, and an error would invite the user to repeat it.
    if is_waiting:
        messages.info(_("Waiting to sync: {change}").format(change=text), action=action)
    else:
        messages.success(text, action=action)
