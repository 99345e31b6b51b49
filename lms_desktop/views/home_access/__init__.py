"""Access settings, devices and pairing."""
