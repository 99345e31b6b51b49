"""The benchmark of reading scanned tests."""
