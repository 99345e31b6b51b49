from tests.e2e.conftest import classroom, lab

__all__ = ["classroom", "lab"]
