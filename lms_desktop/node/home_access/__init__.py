"""The node's part in pairing a student's browser for access from home.

Start with `pairing.PairingService`, which carries an encrypted device secret from the student's app at school
to the browser that presents the pairing code. `device_use` records when each browser last connected.
"""
