"""Resumable OCR of scans, photos and pages whose text is drawn as outlines or in a legacy font.

Tesseract takes at least two seconds per page, so progress is checkpointed to the text cache every minute.
"""

import time
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

from lms_desktop.documents.text.scripts import is_model_installed, is_supported, text_key, verified_text
from lms_desktop.tutor.ingest.extraction import ExtractedText, ExtractorProcess, TextCache, sanitize_text

MAX_FAILURES: Final = 3  # per file; after this, its remaining pages are skipped
SAVE_INTERVAL_S: Final = 60.0


class OcrJob:
    """Incremental OCR of one file. Call `poll` until `result` is set, or `close` to cancel."""

    def __init__(
        self,
        path: Path,
        sha256: bytes,
        cache: TextCache,
        extracted: ExtractedText,
        save_interval_s: float = SAVE_INTERVAL_S,
        script: str = "",
    ) -> None:
        """Prepare to process the pending pages of `extracted`, the result of an `ExtractionJob`."""
        self._save_interval_s = save_interval_s
        self._path = path
        self._script = script
        self._key = text_key(sha256, script)
        self._cache = cache
        self._pages = dict(extracted.pages)
        self._ocr_pages = dict(extracted.ocr_pages)
        self._extracted = replace(extracted, pages=self._pages, ocr_pages=self._ocr_pages)
        self._extractor: ExtractorProcess | None = None
        self._failures = 0
        self._is_missing = False
        self._saved_at = time.monotonic()
        self.result: ExtractedText | None = None if extracted.pending_ocr else extracted

    def poll(self, timeout_s: float) -> None:
        """Process OCR output, waiting at most `timeout_s` for some to arrive."""
        if self.result is not None:
            return
        if self._extractor is None and not is_model_installed(self._script):
            self._note_problem("no_model")
            self._on_extractor_exit(has_failed=False)
            return
        if self._extractor is None:
            skip = {*range(1, self._extracted.page_count + 1)}.difference(self._extracted.pending_ocr)
            self._extractor = ExtractorProcess(
                self._path,
                "tesseract",
                sorted(skip),
                script=self._script,
                whole=list(self._extracted.unverified),
            )
        for message in self._extractor.read_messages(timeout_s):
            self._handle_message(message, self._extractor)
        if self._extractor.is_finished:
            self._on_extractor_exit(has_failed=bool(self._extractor.problem))
        elif time.monotonic() > self._saved_at + self._save_interval_s:
            self._save()

    def close(self) -> None:
        """Kill the subprocess if it is running, and save the progress so far."""
        if self._extractor is not None:
            self._extractor.kill()
            self._extractor = None
            self._save()

    def _handle_message(self, message: dict[str, Any], extractor: ExtractorProcess) -> None:
        match message:
            case {"problem": "missing"}:
                self._is_missing = True
            case {"page": int(page), "text": str(text), "scanned": bool(is_illegible)}:
                if page in self._extracted.pending_ocr:
                    extractor.reset_deadline()
                    self._record_page(page, None if is_illegible else sanitize_text(text))

    def _record_page(self, page: int, text: str | None) -> None:
        """Store a page's OCR result. An illegible page (None) is a problem unless it has embedded text."""
        embedded_text = self._pages[page]
        if not is_supported(self._script) and not embedded_text.strip():
            self._note_problem("script")
        if page in self._extracted.unverified:
            self._ocr_pages[page] = verified_text(self._extracted.unverified[page], text or "", self._script)
        elif text is not None or embedded_text.strip():
            self._ocr_pages[page] = "" if text is None or text.split() == embedded_text.split() else text
        else:
            del self._pages[page], self._ocr_pages[page]
            self._note_problem("unclear")

    def _note_problem(self, problem: str) -> None:
        self._extracted = replace(self._extracted, problem=self._extracted.problem or problem)

    def _on_extractor_exit(self, *, has_failed: bool) -> None:
        """Finish or, after a crash, skip the offending page so that a new subprocess can continue."""
        self._extractor = None
        if self._is_missing:
            self.result = ExtractedText({}, 0, "missing")
            return
        self._failures += has_failed
        pending = self._extracted.pending_ocr
        for page in pending[:1] if has_failed and self._failures < MAX_FAILURES else pending:
            self._record_page(page, None)
        if not self._extracted.pending_ocr:
            self._save()
            self.result = self._extracted

    def _save(self) -> None:
        self._saved_at = time.monotonic()
        self._cache.put(self._key, self._extracted)
