"""The picture has a place for every computer, and says in words what it shows."""

from itertools import product

import pytest
from PySide6.QtCore import QPoint

from lms_desktop.client.machines.lab_health import Lab, LabComputer, LabState
from lms_desktop.views.machines.lab_picture import LabPicture, LabView

STORAGE = (
    LabComputer("A", is_storage=True, is_voter=True, is_leader=True),
    LabComputer("B", is_storage=True, is_voter=True, is_gpu_host=True),
    LabComputer("C", is_storage=True, is_voter=True, is_on=False),
)
WORKSTATIONS = tuple(LabComputer(f"PC-{number}", is_on=number > 2) for number in range(60))


@pytest.mark.usefixtures("themed_app")
@pytest.mark.parametrize("width", [260, 700, 1600])
def test_sixty_workstations_fit_in_half_a_screen(qtbot, width: int) -> None:
    picture = LabPicture()
    qtbot.addWidget(picture)
    picture.show_computers((*WORKSTATIONS, *STORAGE), LabState.AT_RISK)
    picture.resize(width, picture.heightForWidth(width))
    points = product(range(0, width, 13), range(0, picture.height(), 13))
    assert {picture.computer_at(QPoint(x, y)) for x, y in points} - {None} == {*WORKSTATIONS, *STORAGE}
    assert picture.height() < 400


@pytest.mark.usefixtures("themed_app")
def test_a_screen_reader_hears_each_role_and_the_number_of_workstations(qtbot) -> None:
    view = LabView()
    qtbot.addWidget(view)
    view.show_lab(Lab((*STORAGE, *WORKSTATIONS)))
    spoken = "A: Leader. B: Keeps a copy, GPU host. C: Offline. 57 of 60 workstations on"
    assert view.picture.accessibleName() == spoken
