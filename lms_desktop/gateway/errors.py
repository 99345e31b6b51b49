"""Refusals, and what a device is told of other failures."""

import logging

from lms_desktop.client.errors import ClientError, NodeRequestError
from lms_desktop.errors import translatable
from lms_desktop.protocol import other_release
from lms_desktop.protocol.gateway import Refusal
from lms_desktop.protocol.local import YEAR_ARCHIVED
from lms_desktop.protocol.rpc import encode_error_reply
from lms_desktop.wire import InvalidDataError

_MESSAGES = {
    Refusal.NOT_PAIRED: translatable("This device is not paired. Pair it again from LMS Desktop at school."),
    Refusal.DISABLED: translatable("Your school has turned off home access. Use a computer at school."),
    Refusal.EXAM: translatable("Home access is off during your exam. Try again once you have submitted it."),
    Refusal.NOT_ALLOWED: translatable("This is not available on this device. Use a computer at school."),
    Refusal.QUOTA: translatable(
        "You have reached the daily limit for home access. Try again later, or use a computer at school."
    ),
    Refusal.BUSY: translatable("Your school cannot answer right now. Try again in a moment."),
}
FAILED = translatable("Your school could not complete this request. Try again later.")
_EXPLAINED_CODES = {
    "not_allowed",
    "stale",
    "tutor_off",
    "tutor_limit",
    "pairing_expired",
    "no_quorum",
    "rejected",
    YEAR_ARCHIVED,
}
"""The node's error codes whose messages are passed on to devices. Others may name computers or folders."""

log = logging.getLogger(__name__)


class RefusedError(Exception):
    """The gateway will not serve a request or a device."""

    def __init__(self, refusal: Refusal) -> None:
        super().__init__(refusal)
        self.refusal = refusal


def require(condition: object, refusal: Refusal = Refusal.NOT_ALLOWED) -> None:
    """Raise `RefusedError` unless the condition holds."""
    if not condition:
        raise RefusedError(refusal)


def error_reply(number: int, error: Exception) -> bytes:
    """Serialise the reply to a call that raised `error`."""
    match error:
        case RefusedError():
            refusal = error.refusal
        case NodeRequestError(code=other_release.ERROR_CODE):  # An installer is restarting the services.
            refusal = Refusal.BUSY
        case NodeRequestError():
            message = error.message_text if error.code in _EXPLAINED_CODES else FAILED
            return encode_error_reply(number, error.code, message)
        case ClientError():
            refusal = Refusal.BUSY
        case InvalidDataError():
            refusal = Refusal.NOT_ALLOWED
        case _:
            log.error("request failed", exc_info=error)
            return encode_error_reply(number, "failed", FAILED)
    return encode_error_reply(number, refusal, _MESSAGES[refusal])
