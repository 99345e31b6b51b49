"""Dialogs for home access, which lets students use the school from a browser on their own device.

Start with `pairing`, which shows the QR code that links a device to a student's account. `devices` lists and
revokes paired devices, and `settings` is the administrator's form for enabling the feature.
"""
