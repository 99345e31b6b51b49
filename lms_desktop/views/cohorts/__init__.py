"""The page on which administrators manage classes."""
