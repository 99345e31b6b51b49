"""Cryptography and the signed wire formats. Independent of the domain, network and database.

Every hash, signature and ciphertext is domain-separated with a tag `b"LMS/v1/<name>\\0"`, so bytes produced
for one purpose are never valid for another.

- `primitives`: signatures, encryption and hashes. Start here, then read `signed.SignedRecord`.
- `envelope`, `genesis`: signed commands, the log's hash chain and its first entry.
- `item_encryption`: encrypts private content once, and wraps (encrypts) its key for each reader.
- `keyring`, `devices`: keys that a passphrase, a code or a paired device unlocks.
- `statements`: what is signed in proofs of possession and other detached signatures.
- `backup_parts`, `embargo`, `images`, `local_keys`, `quizzes`: the encryption of one feature each.
- `hashes`: identifiers, commitments and checksums.
- `receipts`, `grade_reports`: signed evidence of submissions and grades.

Other packages hold keys, but call no primitive themselves: `tests/test_architecture.py` checks that.
`docs/security.md` is the threat model, and `docs/design/keys.md` explains how the keys fit together.
"""
