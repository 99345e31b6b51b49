from collections.abc import Iterator
from pathlib import Path

import pytest

from lms_desktop.gateway.site import prepare_site
from tests.e2e.conftest import classroom, lab
from tests.e2e.lab import Classroom
from tests.gateway.support import GatewayProcess

__all__ = ["classroom", "lab"]


@pytest.fixture(scope="session")
def site() -> Path:
    """The built web page. Copy it before changing it."""
    return prepare_site()


@pytest.fixture
def gateway(classroom: Classroom, site: Path) -> Iterator[GatewayProcess]:
    """A gateway process for `classroom`. It refuses devices until `enable_gateway` is called."""
    with GatewayProcess(classroom.school.nodes[0].data, site) as process:
        yield process
