"""Home access settings, devices and pairing."""
