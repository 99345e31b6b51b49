"""Cryptography and the signed wire formats. Independent of the domain, network and database.

Every hash, signature and ciphertext is domain-separated with a tag `b"LMS/v1/<name>\\0"`, so bytes produced
for one purpose are never valid for another.
"""
