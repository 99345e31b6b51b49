"""Reading subtitles, and matching them with their recording."""

import pytest

from lms_desktop.text.subtitles import Cue, belongs_to, format_offset, parse_cues

WEBVTT = """WEBVTT

intro
00:01.000 --> 00:04.500 align:start
<v Teacher>Red<00:00:02.000><c> fades</c><00:00:03.000><c.loud> first</c>

NOTE check this figure

second
01:00:05.000 --> 01:00:06.000
salt &amp; water
"""


def test_webvtt_notes_identifiers_and_tags_are_not_text() -> None:
    assert parse_cues(WEBVTT) == [Cue(1000, 4500, "Red fades first"), Cue(3605000, 3606000, "salt & water")]


def test_subrip_keeps_inequalities_and_line_breaks() -> None:
    text = "\n1\n00:00:01,000 --> 00:00:02,000\n{\\an8}<i>If</i> a<b and c > 4,\nthen stop.\n"
    assert parse_cues(text) == [Cue(1000, 2000, "If a<b and c > 4,\nthen stop.")]


@pytest.mark.parametrize("text", ["", "Lecture notes\n\nLight fades.", "WEBVTT"])
def test_other_text_has_no_cues(text: str) -> None:
    assert parse_cues(text) == []


def test_subtitles_belong_to_the_recording_that_they_are_named_after() -> None:
    ours = ["Week 1.vtt", "subs/week 1.en-GB.SRT", "Week 1_fr.srt", "Week 1.mp4.vtt", "Week 1 (English).srt"]
    others = ["Week 10.vtt", "Week 1.2.vtt", "Week 1.txt", "Week 1b.vtt"]
    assert [name for name in ours + others if belongs_to(name, "Week 1.mp4")] == ours


def test_offsets_show_hours_only_when_needed() -> None:
    assert [format_offset(ms) for ms in (999, 754_000, 3_725_000)] == ["0:00", "12:34", "1:02:05"]


@pytest.mark.parametrize(
    "text",
    [
        "1 \n00:00:01,000 --> 00:00:03,000 \nLight \n \n2 \n00:00:04,000 --> 00:00:06,000 \n42 \n",
        "00:00:01,000 --> 00:00:03,000\nLight\n\n00:00:04,000 --> 00:00:06,000\n42",
        "1\r\n0:00:01 --> 0:00:03\r\nLight\r\n\r\n\r\n2\r\n0:00:04 --> 0:00:06\r\n42\r\n",
        "Week 1\n\n1\n00:00:01.0-->00:00:03.0\nLight\n2\n00:00:04.0-->00:00:06.0\n42",
        "WEBVTT\n\n00:01.000 --> 00:03.000\n \nLight\n\n00:04.000 --> 00:06.000\n42",
    ],
    ids=["spaces", "no numbers", "no milliseconds", "no blank lines", "automatic captions"],
)
def test_cues_are_found_by_their_timing_lines(text):
    assert parse_cues(text) == [Cue(1000, 3000, "Light"), Cue(4000, 6000, "42")]
