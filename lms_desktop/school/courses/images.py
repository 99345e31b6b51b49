"""The images in pages, instructions and announcements.

An image is an encrypted blob whose key appears only in the texts that show it. The ledger records the blob
so that it is replicated, backed up and not garbage collected.
"""

from typing import Annotated

from msgspec import Meta

from lms_desktop.i18n import N_
from lms_desktop.school import limits
from lms_desktop.school.courses.announcements import require_publisher
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.rules import (
    CommandContext,
    RuleResult,
    column_eraser,
    insert,
    register_tables,
    require,
    rule,
    select_int,
)
from lms_desktop.school.schema import ERASED_HASH, AttachedBlob, Command, ContentHash, Database, Number, Trait


class ImageUpload(Command):
    """Store an image for a course (staff) or the whole school (administrators).

    ``size`` is in bytes after encryption.
    """

    TRAITS = Trait.RESTORABLE | Trait.COURSE_FILES

    course: Number | None
    manifest: ContentHash
    size: Annotated[int, Meta(ge=1, le=limits.MAX_IMAGE_BYTES)]

    def attached_blob(self) -> AttachedBlob:
        return AttachedBlob(self.manifest, self.size)


register_tables("""
CREATE TABLE IF NOT EXISTS school_images (
    position INTEGER PRIMARY KEY,
    course INTEGER NOT NULL,
    manifest BLOB NOT NULL,
    size INTEGER NOT NULL
);
CREATE INDEX IF NOT EXISTS school_images_position ON school_images (position);
CREATE INDEX IF NOT EXISTS school_images_course ON school_images (course);
CREATE INDEX IF NOT EXISTS school_images_manifest ON school_images (manifest);
""")


@rule(
    ImageUpload,
    69,
    N_("{who} tried to upload an image."),
    N_("{who} uploaded an image for {audience}."),
    erase=column_eraser("school_images", manifest=ERASED_HASH),
)
def _apply_image_upload(db: Database, command: ImageUpload, ctx: CommandContext) -> RuleResult:
    require_publisher(db, command.course, ctx)
    course = command.course or 0
    count = select_int(db, "SELECT count(*) FROM school_images WHERE course = ?", (course,))
    require(count < limits.MAX_IMAGES, Outcome.TOO_MANY_RECORDS)
    insert(
        db, "school_images", position=ctx.index, course=course, manifest=command.manifest, size=command.size
    )
    return RuleResult((course, command.size), Changes.NOTHING, course=command.course)


class ImageRow(Row):
    """The log index of an upload."""

    position: int


@query
def list_image_uploads(db: Database, manifest: bytes) -> list[ImageRow]:
    """Return the uploads of a blob that have not been erased."""
    return fetch_rows(
        ImageRow, db.execute("SELECT position FROM school_images WHERE manifest = ?", (manifest,))
    )
