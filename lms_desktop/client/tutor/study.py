"""The materials for which a button can request a summary or review questions."""

from lms_desktop.client.courses.sources import Source, list_documents
from lms_desktop.client.session import Session
from lms_desktop.file_types import is_indexable
from lms_desktop.school.tutor.tutor import DocumentKind
from lms_desktop.text.words import natural_key


async def list_study_materials(session: Session, *, course: int) -> list[Source]:
    """Return a source without a quote for each page and each readable file, by section and title.

    A page's `name` is the title of its section.
    """
    documents = await list_documents(session, course=course)
    materials = []
    for document in sorted(documents, key=lambda row: (natural_key(row.section), natural_key(row.title))):
        if document.kind is DocumentKind.ASSIGNMENT:
            continue
        files = document.files.files if document.files else ()
        names = {0: document.section} if document.text else {}
        names |= {number: file.name for number, file in enumerate(files) if is_indexable(file.name)}
        materials += [
            Source(document.document, 0, "", title=document.title, file=number, name=name)
            for number, name in names.items()
        ]
    return materials
