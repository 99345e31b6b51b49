"""Unlocks a user's keys, and uses them to wrap, unwrap, encrypt and decrypt.

A session is built from these modules. `key_sharing` and `courses.key_rotation` need a session, so they are
in higher layers.
"""
