"""Saving many rows in batches."""

from collections.abc import Mapping

from lms_desktop.client.batch import RowErrors, save_in_batches
from lms_desktop.client.errors import InvalidInputError
from tests.support.async_tests import async_test


@async_test
async def test_a_failed_batch_is_reported_for_each_of_its_rows_and_stops_no_other() -> None:
    saved: list[int] = []
    progress: list[int] = []

    async def save(rows: Mapping[int, None], _errors: RowErrors) -> None:
        if 100 in rows:
            raise InvalidInputError("No key.")
        saved.extend(rows)

    errors = await save_in_batches(dict.fromkeys(range(250)), save, progress.append)
    assert errors == dict.fromkeys(range(100, 200), "No key.")
    assert saved == [*range(100), *range(200, 250)]
    assert progress == [100, 200, 250]
