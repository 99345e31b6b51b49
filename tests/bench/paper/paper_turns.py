"""One build's turns in `paper --against`. Each reads the answer sheets of `paper_sheets` once."""

import json
import random
import sys

from tests.bench.paper.paper_scans import DPI
from tests.bench.paper.paper_sheets import reading_cpu_ms, sit_test
from tests.support.paper.paper import scan, scanner_pdf

SEED = 1_000
TURNS = 3


def main() -> None:
    layout, sides = sit_test(SEED)
    rng = random.Random(SEED)
    together = scanner_pdf([scan(side.image, rng) for side in sides], DPI)
    singly = scanner_pdf([scan(sheet.image, rng) for side in sides for sheet in side.sheets], DPI)
    for _turn in range(TURNS):
        sys.stdin.readline()
        metrics = {
            "sides_count": len(sides),
            "together_student_cpu_ms": reading_cpu_ms(together, layout),
            "singly_student_cpu_ms": reading_cpu_ms(singly, layout),
        }
        print(json.dumps(metrics), flush=True)


if __name__ == "__main__":
    main()
