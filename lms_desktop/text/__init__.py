"""Parses and converts text without a model: Markdown, HTML, TeX, CSV, subtitles, words and phrases."""
