"""The fields of a roster, and which columns are likely to hold them."""

import re
from collections.abc import Mapping, Sequence
from enum import StrEnum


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


ColumnMapping = Mapping[RosterField, tuple[int, ...]]
"""The zero-based columns of each field. Only roles, classes and statuses can have several."""

# Patterns for normalised headings, best first. A bare "ID" is omitted, because it is often a row number.
_HEADINGS = {
    RosterField.NAME: "fullname name studentname displayname student sortablename nomcomplet élève",
    RosterField.FIRST_NAME: "firstname givenname forename first pr[ée]nom vorname nombre",
    RosterField.LAST_NAME: "lastname familyname surname last nom nomdefamille nachname apellidos?",
    RosterField.USERNAME: "username login loginid sisloginid user identifiant benutzername",
    RosterField.EMAIL: "email emailaddress mail courriel adresseemail",
    RosterField.ID: "sourcedid uuid sisuserid sisid userid studentid studentnumber idnumber identifier",
    RosterField.ROLE: r"r[oô]le\d* (declared)?usertype type\d+",
    RosterField.CLASSES: r"class(es?|name)? sections? (course|cohort)\d* enrolledin assignedto klasse",
    RosterField.STATUS: "status enableduser active suspended deleted",
}
_REPEATABLE = (RosterField.ROLE, RosterField.CLASSES, RosterField.STATUS)
_KOLIBRI_KEY = re.compile(r"\((UUID|USERNAME|FULL_NAME|USER_TYPE|IDENTIFIER|ENROLLED_IN|ASSIGNED_TO)\)$")


def normalize_label(text: str) -> str:
    """Normalise a heading or keyword. Kolibri translates its headings, but not their keys in brackets."""
    key = _KOLIBRI_KEY.search(text)
    return re.sub(r"[\s_*-]", "", (key[1] if key else re.split(r"[(\[]", text)[0]).casefold())


def suggest_mapping(headings: Sequence[str]) -> ColumnMapping:
    """Recognise common headings, including those of OneRoster, Moodle, Canvas and Kolibri."""
    # Canvas heads each grade column with "Assignment name (123)".
    labels = ["" if re.search(r"\(\d+\)$", heading) else normalize_label(heading) for heading in headings]
    mapping = {}
    for field, patterns in _HEADINGS.items():
        columns = tuple(
            index
            for pattern in patterns.split()
            for index, label in enumerate(labels)
            if re.fullmatch(pattern, label)
        )
        if columns:
            mapping[field] = columns if field in _REPEATABLE else columns[:1]
    name = mapping.get(RosterField.NAME)
    missing = {RosterField.FIRST_NAME, RosterField.LAST_NAME} - mapping.keys()
    if name and labels[name[0]] == "name" and len(missing) == 1:  # "Name, Surname" or "Name, Vorname"
        mapping[missing.pop()] = mapping.pop(RosterField.NAME)
    return mapping
