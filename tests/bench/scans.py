"""OCR accuracy and cost on scanned worksheets, using the tutor's subprocess once per language.

`words_right_pct` is the share of words recognised exactly. `page_cpu_s` is the CPU time per page, including
half of the subprocess's startup. `--quick` has no effect.
"""

import hashlib
import os
from collections.abc import Mapping
from pathlib import Path
from tempfile import TemporaryDirectory

from lms_desktop.tutor.ingest.extraction import TextCache, extract_text
from lms_desktop.tutor.ingest.ocr_job import OcrJob
from tests.tutor import scans

FONTS = ("DejaVuSans.ttf", "Inter-Regular.otf")


def measure(quick: bool) -> Mapping[str, float]:
    """Return each language's metrics, averaged over two fonts."""
    metrics = {}
    with TemporaryDirectory(prefix="lms-bench-") as folder:
        cache = TextCache(Path(folder, "text"))
        for language in scans.LANGUAGES:
            expected = scans.worksheet(language)
            path = scans.write_pdf(
                Path(folder, f"{language}.pdf"), [scans.render_page(expected, font) for font in FONTS]
            )
            sha256 = hashlib.sha256(path.read_bytes()).digest()
            job = OcrJob(path, sha256, cache, extract_text(path, sha256, cache))
            started = os.times()
            while job.result is None:
                job.poll(0.1)
            spent = sum(os.times()[2:4]) - sum(started[2:4])  # CPU time of exited subprocesses
            texts = [text or "" for text in job.result.ocr_pages.values()]
            accuracy = sum(scans.word_recall(text, expected) for text in texts) / len(FONTS)
            metrics[f"{language}_words_right_pct"] = 100 * accuracy
            metrics[f"{language}_page_cpu_s"] = spent / len(FONTS)
    return metrics
