import pytest

from lms_desktop.documents.paper.printing import PrintedTest
from tests.support.paper.paper import print_bubble_test


@pytest.fixture(scope="session")
def question_paper() -> PrintedTest:
    """Two copies of one page. Question 5 allows several options."""
    return print_bubble_test(8, copies=2)


@pytest.fixture(scope="session")
def answer_sheet() -> PrintedTest:
    return print_bubble_test(40, answer_sheet=True)
