"""Question-by-question `llm`, so that `--against` can interleave two builds.

Each line on stdin runs one step, whose results are printed as a line of JSON.
"""

import json
import sys

from tests.bench.tutor import llm

if __name__ == "__main__":
    for _, figures in zip(sys.stdin, llm.turns("--quick" in sys.argv), strict=False):
        print(json.dumps(figures), flush=True)
