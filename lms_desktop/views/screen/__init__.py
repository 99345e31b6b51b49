"""The base class of pages, their shared context, and state that outlives a page."""
