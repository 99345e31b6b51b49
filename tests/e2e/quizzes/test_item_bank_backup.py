"""A question bank survives a backup and restore."""

from pathlib import Path

from msgspec.structs import replace

from lms_desktop.assessment.items import item_image
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.signin import signin
from lms_desktop.demo.nodes import create_demo_nodes
from tests.e2e.lab import Classroom
from tests.e2e.recovery_kit import read_recovery_key
from tests.support.async_tests import async_test
from tests.support.quizzes.quiz_items import ITEMS
from tests.support.recovery.backups import back_up, restore_school


@async_test
async def test_questions_and_images_are_restored_on_a_new_machine(
    classroom: Classroom, tmp_path: Path
) -> None:
    image = item_image(bytes(100_000), ".png")
    items = [ITEMS["numeric"], replace(ITEMS["essay"], text=f"![]({image.name})", images=(image,))]
    passphrases = {person.username: person.passphrase for person in classroom.school.people}
    (share := tmp_path / "share").mkdir()
    (machine,) = create_demo_nodes(tmp_path / "new", ("N",))
    try:
        for item in items:  # one inline batch and one blob
            await ItemBank(classroom.instructor, classroom.course).add([item])
        await back_up(classroom.admin, share)
        backup = next(share.glob("*/*.list"))
        await machine.restart()
        await restore_school(
            machine.link,
            backup=backup,
            recovery_key=read_recovery_key(classroom.school.folder / "recovery-kit.pdf"),
            username="ines",
            passphrase=passphrases["ines"],
        )
        omar = await signin.sign_in(
            machine.link, username="omar", passphrase=passphrases["omar"], user_data=machine.user_data
        )
        bank = ItemBank(omar, classroom.course)
        await bank.load()
        assert set(bank.items.values()) == set(items)
    finally:
        machine.close()
