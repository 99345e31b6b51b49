"""Check passphrases and use them to unwrap a user's private keys."""

import asyncio
import contextlib
from collections.abc import Sequence

from lms_desktop.client.errors import SignInError
from lms_desktop.i18n import _
from lms_desktop.school.people.people import PersonKeysRow, Role
from lms_desktop.trust.keyring import PersonKeys, WrongPassphraseError, unwrap_person_keys
from lms_desktop.trust.wordlist import find_unknown_word, suggest_word, words_as_digits
from lms_desktop.wire import InvalidDataError


def format_as_digits(words: str) -> str:
    """Return the digits that can be typed instead of a passphrase or an invitation code."""
    return words_as_digits(words)


def describe_typo(typed: str, *, hidden: bool) -> str:
    """Return a hint about a word that is not in the word list, or "" if there is none.

    Args:
        typed: A passphrase or invitation code. An unfinished last word only has to be a valid prefix.
        hidden: The input is masked, so do not reveal the word or suggest a correction.
    """
    wrong = find_unknown_word(typed)
    if wrong is None:
        return ""
    position, word = wrong
    if word.isdecimal():
        return _("Check the digits in group {number}.").format(number=position)
    if hidden:
        return _("Word {number} is not recognised.").format(number=position)
    text = _("Word {number} (“{word}”) is not recognised.").format(number=position, word=word[:40])
    suggestion = suggest_word(word)
    return f"{text} " + _("Did you mean “{word}”?").format(word=suggestion) if suggestion else text


async def select_account(
    cluster_id: bytes, people: Sequence[PersonKeysRow], passphrase: str
) -> PersonKeysRow:
    """Choose among accounts that share a username by trying the passphrase on each.

    Duplicates arise when two administrators assign a username concurrently. If no other account matches, the
    last candidate is returned unchecked, preferring one that can sign in.
    """
    *others, last = sorted(people, key=lambda row: row.active and row.wrapped is not None)
    for row in others:
        with contextlib.suppress(SignInError):
            await unwrap_keys(cluster_id, row, passphrase)
            return row
    return last


async def unwrap_keys(cluster_id: bytes, row: PersonKeysRow, passphrase: str) -> PersonKeys:
    """Decrypt a user's private keys and check them against the public keys in the ledger.

    Key derivation runs in a subprocess.

    Raises:
        SignInError: The account is inactive or not set up, the passphrase is wrong, or the keys do not
            match.
    """
    if not row.active:
        raise SignInError(
            _("This account has been deactivated."), location=row.username, hint=_("Ask an administrator.")
        )
    if row.is_revoked:
        raise SignInError(
            _("Your passphrase has been reset."),
            location=row.username,
            hint=_(
                "Enter the code on your new invitation, and check each word. If you have no new invitation, "
                "ask your instructor or an administrator."
            ),
        )
    if row.wrapped is None:
        raise SignInError(
            _("This account has not been set up yet."),
            location=row.username,
            hint=_("Use your invitation code to sign in for the first time."),
        )
    try:
        keys = await asyncio.to_thread(
            unwrap_person_keys, row.wrapped, passphrase, cluster_id=cluster_id, person=row.person
        )
        keys = keys.with_earlier(row.earlier_keys)
    except WrongPassphraseError as error:
        raise SignInError(
            _("Incorrect passphrase."),
            location=row.username,
            hint=_("Try again. If you have forgotten it, ask your instructor for a new invitation.")
            if row.role is Role.STUDENT
            else _("Try again. If you have forgotten it, ask an administrator to reset it."),
        ) from error
    except InvalidDataError as error:
        raise SignInError(
            str(error),
            location=row.username,
            hint=_("If this keeps happening, contact an administrator."),
        ) from error
    if (keys.signing.public, keys.encryption.public) != (row.signing, row.encryption):
        raise SignInError(
            _("Your account could not be verified on this computer."),
            location=row.username,
            hint=_("Contact an administrator. The data on this computer may have been tampered with."),
        )
    return keys
