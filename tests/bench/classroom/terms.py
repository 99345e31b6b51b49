"""What three terms add to the CPU time of loading a gradebook of 30 students and 12 items (3 with `--quick`).

Times are those of the app and its node together. The terms are defined and deleted in turn. Each item is in
one of them, and the year is their weighted mean, which is the most expensive setting.

Metrics:
    plain_ms: The median without terms.
    terms_ms: The median with terms.
    terms_ratio: The median of their ratios.
"""

import asyncio
import statistics
import tempfile
import time
from collections.abc import Mapping
from itertools import cycle
from pathlib import Path

from msgspec.structs import replace

from lms_desktop.assessment.grading_scheme import GradeItemRule, GradingScheme, TermWeight
from lms_desktop.client.courses.terms import load_terms, save_terms
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.gradebook.settings import save_scheme
from lms_desktop.client.session import Session
from lms_desktop.client.signin import signin
from lms_desktop.demo.nodes import reserve_ports
from lms_desktop.school.gradebook.terms import SchoolTerm
from tests.bench.school_year.builder import YearBuilder, YearSize
from tests.bench.school_year.school import SchoolYear, cpu_ms, running_leader
from tests.support.fast_kdf import derive_quickly, use_kdf
from tests.support.grades.terms import define_terms

CLASS_SIZE = 30
PAIRS = 9
LOADS = 5


def measure(quick: bool) -> Mapping[str, float]:
    """Build a school and return all metrics."""
    use_kdf(derive_quickly)
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as folder:
        return asyncio.run(_measure(Path(folder), weeks=3 if quick else 12))


async def _weighted_scheme(teacher: Session, course: int, terms: list[SchoolTerm]) -> GradingScheme:
    items = (await load_gradebook(teacher, course=course)).items
    return GradingScheme(
        rules=tuple(GradeItemRule(item.id, term=term.id) for item, term in zip(items, cycle(terms))),
        weighted_by_term=True,
        term_weights=tuple(TermWeight(term.id, 100) for term in terms),
    )


async def _measure(folder: Path, weeks: int) -> dict[str, float]:
    year = SchoolYear(reserve_ports(2))
    async with running_leader(folder, year) as leader:
        builder = YearBuilder(folder, year, leader)
        await builder.create_school(YearSize(weeks, CLASS_SIZE, lecture_size=1))
        for week in range(1, weeks + 1):
            await builder.teach(year.courses[0], week)
        course = year.courses[0].course
        admin = builder.administrator
        teacher = await signin.sign_in(
            leader.link,
            username="teacher",
            passphrase=year.passphrases["teacher"],
            user_data=leader.user_data,
        )
        terms = await define_terms(admin)
        weighted = await _weighted_scheme(teacher, course, terms)

        async def time_loading(*, has_terms: bool) -> float:
            edited = [replace(term, deleted=not has_terms) for term in terms]
            await save_terms(admin, edited, loaded=await load_terms(admin, deleted=True))
            scheme = weighted if has_terms else weighted.without_terms()
            await save_scheme(teacher, course=course, scheme=scheme, replaces=None)
            assert bool((await load_gradebook(teacher, course=course)).terms) == has_terms
            before = 1000 * time.process_time() + cpu_ms(leader.pid)
            for _load in range(LOADS):
                await load_gradebook(teacher, course=course)
            return (1000 * time.process_time() + cpu_ms(leader.pid) - before) / LOADS

        pairs = [
            (await time_loading(has_terms=False), await time_loading(has_terms=True))
            for _pair in range(PAIRS)
        ]
    return {
        "plain_ms": statistics.median(plain for plain, _terms in pairs),
        "terms_ms": statistics.median(with_terms for _plain, with_terms in pairs),
        "terms_ratio": statistics.median(with_terms / plain for plain, with_terms in pairs),
    }
