"""Class discussions: topics, their keys, posts and moderation (ADR 0058)."""
