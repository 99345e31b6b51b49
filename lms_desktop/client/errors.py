"""User-facing errors raised by the client library."""

from collections.abc import Iterator
from contextlib import contextmanager

from lms_desktop.errors import Text, UserFacingError
from lms_desktop.i18n import _
from lms_desktop.wire import WireError


class ClientError(UserFacingError):
    """Base class for failed user actions."""


class NodeUnreachableError(ClientError):
    """The local node did not respond before the timeout."""


class NodeRequestError(ClientError):
    """The node responded with an error. The protocol reference lists the values of `code`."""

    def __init__(self, code: str, message: Text, *, location: str = "", hint: str = "") -> None:
        super().__init__(message, location=location, hint=hint)
        self.code = code


class IncompatibleNodeError(ClientError):
    """The app and the node have no protocol version in common."""


class SignInError(ClientError):
    """The username, passphrase, PIN or invitation code was not accepted."""


class SignedOutError(ClientError):
    """The session is signed out or locked, so its keys are unavailable."""


class CommandRejectedError(ClientError):
    """The state machine rejected a committed command. `code` is its `Outcome`."""

    def __init__(self, code: int, message: str, *, location: str = "", hint: str = "") -> None:
        super().__init__(message, location=location, hint=hint)
        self.code = code


class EditConflictError(ClientError):
    """An edit was recorded but did not take effect, because someone else edited the same item first."""

    def __init__(self, editor: str) -> None:
        super().__init__(
            _("{name} edited this at the same time, so your changes have not been applied.").format(
                name=editor
            ),
            hint=_("Reopen it to review their changes, or save again to apply yours."),
        )


class InvalidInputError(ClientError):
    """A form field is invalid. `location` is shown to the user, so it should be the field's label."""


class SchoolOfflineError(InvalidInputError):
    """There is no quorum, and the action cannot wait in the outbox."""


@contextmanager
def as_input_error() -> Iterator[None]:
    """Report a lower layer's validation error as an `InvalidInputError`."""
    try:
        yield
    except ClientError:
        raise
    except UserFacingError as error:
        message = f"{error.message.rstrip('.')}."
        raise InvalidInputError(message, location=error.location, hint=error.hint) from error


class UnpublishedError(ClientError):
    """An assignment or quiz has become a draft again."""

    def __init__(self) -> None:
        super().__init__(
            _("Your instructor has unpublished this."),
            hint=_("It will appear here if it is published again."),
        )


class FeatureUnavailableError(ClientError):
    """A change needs a newer rules version, which the school gets once all its computers are updated."""

    def __init__(self, outdated_names: str) -> None:
        message = _("This option is not available yet.")
        if outdated_names:
            message += " " + _("LMS Desktop needs updating on: {names}.").format(names=outdated_names)
        hint = _(
            "Ask an administrator to update all computers, or to update the storage computers and choose "
            "“Enable now” under Computers."
        )
        super().__init__(message, hint=hint)


class InvalidFileError(ClientError):
    """A file is unreadable or not allowed. `location` is the file's name."""


def file_read_error(name: str, error: OSError, hint: str = "") -> InvalidFileError:
    """Convert an OSError from reading the file `name` into a user-facing error."""
    return InvalidFileError(
        _("The file cannot be read: {strerror}.").format(strerror=error.strerror or error),
        location=name,
        hint=hint or _("Check that it has not been moved or deleted."),
    )


class CannotDecryptError(ClientError):
    """An item cannot be decrypted with the user's keys, or does not match its commitment."""


class UpdateRequiredError(CannotDecryptError):
    """Content is authentic, but this build does not know its format."""

    def __init__(self) -> None:
        super().__init__(
            _("Update LMS Desktop to open this."),
            hint=_("If it is up to date and has been restarted, the item is damaged. Tell an administrator."),
        )


@contextmanager
def as_update_required() -> Iterator[None]:
    """Report a failure to decode authenticated content as an `UpdateRequiredError`."""
    try:
        yield
    except WireError as error:
        raise UpdateRequiredError from error


class OutdatedKeyError(CannotDecryptError):
    """An item was encrypted for keys that the user had before their account was reset."""

    def __init__(self) -> None:
        super().__init__(
            _("You cannot open this because it was created before your passphrase was reset."),
            hint=_(
                "Ask your instructor to restore your access. For a finished year, viewing its grades sends "
                "that request. Newer items are not affected."
            ),
        )


class DeferredKeyError(OutdatedKeyError):
    """An item was released while the user had no trusted key, and staff have yet to wrap its key for them."""

    def __init__(self) -> None:
        CannotDecryptError.__init__(
            self,
            _(
                "You cannot open this yet because it was released before your first sign-in, "
                "or before your instructor confirmed your new passphrase."
            ),
            hint=_("It becomes available after your instructor next signs in. If it does not, ask them."),
        )


class ContentErasedError(OutdatedKeyError):
    """An administrator has erased the item's content."""

    def __init__(self) -> None:
        CannotDecryptError.__init__(self, _("This was erased by an administrator."))


class UntrustedKeyError(ClientError):
    """A gateway supplied an encryption key that this device's pinned staff keys do not authenticate."""

    def __init__(self) -> None:
        super().__init__(
            _("This device cannot confirm who teaches this course, so nothing was sent."),
            hint=_(
                "Sign in once on a school computer, then try again. If it persists, tell your instructor."
            ),
        )


class FileWriteError(ClientError):
    """A local file, such as an export, receipt or autosave, could not be written, opened or printed."""


class TutorDisabledError(ClientError):
    """An instructor has disabled the tutor until `until_ms`, or indefinitely if that is None."""

    def __init__(self, reason: str, until_ms: int | None, until: str) -> None:
        message = (
            _("The tutor is turned off until {until}.").format(until=until)
            if until
            else _("The tutor is turned off.")
        )
        super().__init__(
            _("{message} Note from your instructor: {reason}").format(message=message, reason=reason)
            if reason
            else message,
            hint=_("You can ask your instructor."),
        )
        self.reason = reason
        self.until_ms = until_ms
