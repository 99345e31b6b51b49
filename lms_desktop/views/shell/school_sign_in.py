"""Signs the owner of the OS account in at start-up, and offers to do so again after a lock or sign-out."""

import asyncio
from collections.abc import Callable
from pathlib import Path

from lms_desktop.client.connection.link import Link
from lms_desktop.client.errors import ClientError, SignInError
from lms_desktop.client.home_access.school_sign_in import link_account, sign_in_with_account
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.system.os_account import OsAccount
from lms_desktop.views.signin.signin import SignInView
from lms_desktop.views.widgets.notifications import Notifier


class SchoolSignIn:
    """Signs a student in through their operating system account, without a passphrase.

    It keeps no keys: each sign-in reads the secret from the account's home folder again.
    """

    def __init__(
        self,
        link: Link,
        account: OsAccount,
        user_data: Path,
        view: SignInView,
        open_session: Callable[[Session], None],
    ) -> None:
        self._link = link
        self._account = account
        self._user_data = user_data
        self._view = view
        self._open_session = open_session
        self._is_automatic = True

    async def offer(self) -> None:
        """Offer the OS account's student on the sign-in form, or sign them in if the window is unused."""
        view = self._view
        try:
            session = await sign_in_with_account(self._link, self._account, self._user_data)
        except SignInError as error:
            view.school_account.show_account("", f"{error.message} {error.hint}")
            return
        except ClientError:
            return  # The form already says that the node is unavailable.
        view.school_account.show_account(session.person.name if session else "")
        is_untouched = view.isVisible() and not (view.username.text() or view.invitation_code.text())
        if session is not None and self._is_automatic and is_untouched:
            self._open_session(session)

    async def sign_in(self) -> Session:
        """Return a new session of the account's student. Raises `SignInError`."""
        session = await sign_in_with_account(self._link, self._account, self._user_data)
        if session is None:
            raise SignInError(
                _("Your school account is no longer linked."), hint=_("Enter your passphrase to continue.")
            )
        return session

    async def on_signed_in(self, session: Session, messages: Notifier) -> None:
        """If the OS account belongs to the user, link it for automatic sign-in or renew its link."""
        self._is_automatic = False
        if await link_account(session, self._account):
            messages.info(
                _("From now on your school account signs you in. Keep your passphrase as a backup.")
            )

    async def lock_desktop(self) -> None:
        """Lock the OS desktop, because anyone using it can read the sign-in secret in the home folder."""
        await asyncio.to_thread(self._account.lock_screen)
