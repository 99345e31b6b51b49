"""The time left of a transfer, and its wording."""

import pytest

from lms_desktop.client.connection.transfers import TransferMeter, format_time_left

TOTAL = 2_000_000


def meter_at(*bytes_per_second: int) -> TransferMeter:
    """Return a meter that was updated at the end of each second, starting at time 0."""
    meter = TransferMeter(0.0)
    for second, size in enumerate(bytes_per_second, 1):
        meter.update(meter.done + size, TOTAL, second)
    return meter


def test_time_left_follows_the_rate() -> None:
    assert meter_at(*[32_000] * 20).describe(20) == "640 kB of 2.0 MB, about 45 seconds left"


def test_no_estimate_is_given_from_the_first_moments() -> None:
    assert meter_at(32_000, 32_000).describe(2) == "64 kB of 2.0 MB"


def test_bytes_from_before_a_resumed_transfer_do_not_count_as_speed() -> None:
    assert meter_at(1_000_000, *[10_000] * 4).seconds_left(5) == pytest.approx(96)


def test_estimate_forgets_an_earlier_speed() -> None:
    assert meter_at(*[200_000] * 5, *[10_000] * 20).seconds_left(25) == pytest.approx(80)


def test_silence_is_reported_until_bytes_arrive_again() -> None:
    meter = meter_at(*[32_000] * 5, *[0] * 10)
    assert meter.describe(15) == "160 kB of 2.0 MB. The network is not responding. Still trying ..."
    assert meter.seconds_left(15) is None
    meter.update(200_000, TOTAL, 16)
    assert not meter.is_silent(16)


def test_an_outage_does_not_count_as_speed() -> None:
    meter = meter_at(*[200_000] * 5, *[0] * 30, *[10_000] * 4)
    assert meter.seconds_left(39) == pytest.approx(96)


def test_waiting_for_a_turn_is_not_silence() -> None:
    meter = meter_at(*[0] * 15)
    assert meter.describe(15) == "Waiting for the network ..."
    assert meter.is_silent(30)


@pytest.mark.parametrize(
    ("seconds", "text"),
    [(0.1, "5 seconds"), (41, "45 seconds"), (56, "1 minute"), (200, "3 minutes"), (7_000, "2 hours")],
)
def test_time_left_is_rounded(seconds: float, text: str) -> None:
    assert format_time_left(seconds) == f"about {text} left"
