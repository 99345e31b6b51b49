"""Text extraction that keeps code, lists, tables and superscripts. `layout` defines the common format."""
