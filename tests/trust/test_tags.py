"""Domain separation tags must be unique."""

import re
from collections import Counter
from pathlib import Path

import lms_desktop

_TAG = re.compile(r'tag\("([a-z0-9-]+)"\)|b"LMS/v1/([a-z0-9-]+)\\0"')


def test_domain_tags_are_unique() -> None:
    package = Path(lms_desktop.__file__).parent
    tag_counts = Counter(
        first or second
        for path in package.rglob("*.py")
        for first, second in _TAG.findall(path.read_text(encoding="utf-8"))
    )
    assert len(tag_counts) > 30, "the search no longer finds the tags"
    assert [name for name, times in tag_counts.items() if times > 1] == []
