"""The fields of a roster, and which columns are likely to hold them."""

import re
from collections.abc import Mapping, Sequence
from enum import StrEnum

from lms_desktop.client.people.names import fold_name
from lms_desktop.client.people.roster.vocabulary import FURTHER_NAMES, HEADINGS
from lms_desktop.client.tables.sheet import HEADING_SEPARATOR
from lms_desktop.text.folding import fold_text


class RosterField(StrEnum):
    """What a column can mean."""

    NAME = "name"
    FIRST_NAME = "first_name"
    LAST_NAME = "last_name"
    USERNAME = "username"
    EMAIL = "email"
    ID = "id"
    ROLE = "role"
    CLASSES = "classes"
    STATUS = "status"


NAME_FIELDS = (RosterField.NAME, RosterField.FIRST_NAME, RosterField.LAST_NAME)
ColumnMapping = Mapping[RosterField, tuple[int, ...]]
"""The zero-based columns of each field. Roles, classes, statuses and parts of names can have several."""

# Patterns for normalised headings, best first. A bare "ID" is omitted, because it is often a row number.
_HEADINGS = {
    RosterField.NAME: (
        "fullname name (student|pupil|learner|candidate)s?(full)?name "
        "nameof(the)?(student|pupil|learner|candidate)s? displayname "
        "student pupil sortablename nomcomplet eleve"
    ),
    RosterField.FIRST_NAME: (
        "(legal|preferred|student)?(first|given|fore)names? first othernames? prenom vorname"
    ),
    RosterField.LAST_NAME: ("(legal|preferred|student)?(last|family|sur)name last nom nomdefamille nachname"),
    RosterField.USERNAME: "username login loginid sisloginid samaccountname user identifiant benutzername",
    RosterField.EMAIL: "email emailaddress mail courriel adresseemail",
    RosterField.ID: (
        "sourcedid uuid sisuserid sisid userid (student|pupil|learner)(id|number|no|code|idnumber) "
        "id(number|no) identifier (ad|adm|admissions?)(no|number) upn unique(pupil|learner)number uln "
        "(local|state|perm|mis)(student)?id [sl]asid ssid (enroll?ment|registration|reg)(no|number) "
        "ine matricul[ae] (id|no?|numero)d?(eleve|etudiant) (schuler|matrikel)(id|nr|nummer)"
    ),
    RosterField.ROLE: r"role\d* (declared)?usertype type\d+",
    RosterField.CLASSES: (
        r"class(es?|name)? sections? (course|cohort)\d* enrolledin assignedto klassen? homeroom "
        "(reg|registration|tutor|form|home|class|teaching|roll)(group|class|form) reg form"
    ),
    RosterField.STATUS: "status enableduser enabled active suspended deleted",
}
_FALLBACK_CLASSES = "groupe?s? gruppe grupo clase curso seccion division advisory classcode"
"""Ambiguous headings, which are taken to mean classes only if no other column holds classes."""
MAX_REMEMBERED_HEADINGS = 200
_REPEATABLE = (RosterField.ROLE, RosterField.CLASSES, RosterField.STATUS)
JOINABLE_FIELDS = (*NAME_FIELDS, *_REPEATABLE)
_KOLIBRI_KEY = re.compile(r"\((UUID|USERNAME|FULL_NAME|USER_TYPE|IDENTIFIER|ENROLLED_IN|ASSIGNED_TO)\)$")


def normalize_label(text: str) -> str:
    """Normalise a heading or keyword. Kolibri translates its headings, but not their keys in brackets."""
    key = _KOLIBRI_KEY.search(text)
    return re.sub(r"[\s_*-]", "", fold_text(key[1] if key else re.split(r"[(\[]", text)[0]))


def suggest_mapping(headings: Sequence[str], remembered: Mapping[str, str] | None = None) -> ColumnMapping:
    """Return the likely columns of each field. The choices from `remember_mapping` take precedence."""
    choices = [(remembered or {}).get(heading.casefold()) for heading in headings]
    recognised = _recognise([_unstack(heading) for heading in headings])
    mapping = {}
    for field in RosterField:
        chosen = [index for index, choice in enumerate(choices) if choice == field]
        suggested = [index for index in recognised.get(field, ()) if choices[index] is None]
        if field not in JOINABLE_FIELDS:
            chosen = chosen[:1]
        columns = chosen + suggested if field in _REPEATABLE else chosen or suggested
        if columns:
            mapping[field] = tuple(columns)
    return mapping


def remember_mapping(
    headings: Sequence[str], mapping: ColumnMapping, remembered: Mapping[str, str]
) -> dict[str, str]:
    """Add the user's corrections to `remembered`, which maps headings to a field, or to "" if ignored."""
    suggested, chosen = (
        {headings[index].casefold(): field.value for field, columns in source.items() for index in columns}
        for source in (suggest_mapping(headings, remembered), mapping)
    )
    corrections = {
        heading: chosen.get(heading, "")
        for heading in suggested | chosen
        if heading and suggested.get(heading) != chosen.get(heading)
    }
    # A column that was joined to a suggested one must not replace it next time.
    corrections |= {
        heading: field for heading, field in chosen.items() if heading and field in corrections.values()
    }
    return dict([*remembered.items(), *corrections.items()][-MAX_REMEMBERED_HEADINGS:])


def _unstack(heading: str) -> str:
    """Read "Student / Name" as a whole, and "Name / Surname" as its last part. "Father / Name" is neither."""
    upper, _separator, lowest = heading.rpartition(HEADING_SEPARATOR)
    if not upper:
        return heading
    whole = heading.replace(HEADING_SEPARATOR, " ")
    if _recognise([whole]):
        return whole
    return lowest if _recognise([upper]) else heading


def _recognise(headings: Sequence[str]) -> ColumnMapping:
    """Recognise common headings, such as those of OneRoster, Moodle, Canvas, Kolibri and Active Directory."""
    # Canvas heads each grade column with "Assignment name (123)".
    labels = ["" if re.search(r"\(\d+\)$", heading) else normalize_label(heading) for heading in headings]
    labels = [re.sub("[.:°'’]", "", fold_name(label)).replace("#", "no") for label in labels]
    mapping: dict[RosterField, tuple[int, ...]] = {}
    for field, patterns in (*_HEADINGS.items(), (RosterField.CLASSES, _FALLBACK_CLASSES)):
        columns = tuple(
            index
            for pattern in patterns.split()
            for index, label in enumerate(labels)
            if re.fullmatch(pattern, label)
        )
        columns += _find_phrases(labels, HEADINGS.get(field, ()))
        if columns:
            mapping.setdefault(field, columns if field in _REPEATABLE else columns[:1])
    if {RosterField.FIRST_NAME, RosterField.LAST_NAME} <= mapping.keys():
        for part, phrases in FURTHER_NAMES.items():
            mapping[RosterField(part)] += _find_phrases(labels, phrases)
    name = mapping.get(RosterField.NAME)
    missing = {RosterField.FIRST_NAME, RosterField.LAST_NAME} - mapping.keys()
    if name and labels[name[0]] == "name" and len(missing) == 1:  # "Name, Surname" or "Name, Vorname"
        mapping[missing.pop()] = mapping.pop(RosterField.NAME)
    return mapping


def _find_phrases(labels: Sequence[str], lines: Sequence[str]) -> tuple[int, ...]:
    phrases = (normalize_label(phrase) for line in lines for phrase in line.split(","))
    return tuple(labels.index(phrase) for phrase in phrases if phrase in labels)
