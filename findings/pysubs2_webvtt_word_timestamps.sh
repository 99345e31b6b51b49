#!/usr/bin/env bash
# pysubs2 reads a WebVTT line with two word timestamps as a new cue, and shows comments and cue identifiers as text.
#
# pysubs2 1.8.1 reads WebVTT with its SubRip parser, for which any line with exactly two timestamps starts a cue.
# Automatic captions time each word, so their lines of three words disappear. webvtt-py 0.6.0 reads the file correctly.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3 -m venv "$folder/venv"
"$folder/venv/bin/pip" install -q --disable-pip-version-check pysubs2==1.8.1 webvtt-py==0.6.0

seen=$("$folder/venv/bin/python" - <<'PYTHON'
import pysubs2
import webvtt

TEXT = """WEBVTT

00:01.000 --> 00:04.000
Red <00:02.000>fades <00:03.000>first

NOTE check this

second
00:05.000 --> 00:06.000
Blue remains
"""
print("pysubs2", [(cue.start, cue.plaintext) for cue in pysubs2.SSAFile.from_string(TEXT)])
print("webvtt-py", [cue.text for cue in webvtt.from_string(TEXT)])
PYTHON
)
echo "$seen"
[ "$seen" = "pysubs2 [(1000, ''), (2000, 'NOTE check this\n\nsecond'), (5000, 'Blue remains')]
webvtt-py ['Red fades first', 'Blue remains']" ]
