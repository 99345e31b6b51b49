"""How scripts, the scanned pages of tests on paper, follow their grades."""
