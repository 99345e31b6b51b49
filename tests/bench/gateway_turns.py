"""Step-by-step `gateway_visit`, so that `--against` can interleave two builds.

Each line on stdin runs one step, whose results are printed as a line of JSON.
"""

import json
import runpy
import sys
from pathlib import Path

if __name__ == "__main__":
    # By its path, because an older build's `tests` package has an older version of it.
    turns = runpy.run_path(str(Path(__file__).with_name("gateway_visit.py")))["turns"]
    for _, figures in zip(sys.stdin, turns("--quick" in sys.argv), strict=False):
        print(json.dumps(figures), flush=True)
