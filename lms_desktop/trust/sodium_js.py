"""The part of `nacl.bindings` that a student's device uses, on libsodium.js. Importable only in Pyodide.

PyNaCl has no WebAssembly wheel. Both wrap the same C library, so they accept the same signatures. Argon2id is
left out, since a passphrase is never entered in a browser.
"""

from collections.abc import Callable

import js
from pyodide.ffi import JsException, jsnull, to_js

CryptoError = JsException


def _bind(name: str) -> Callable[..., bytes]:
    return lambda *arguments: getattr(js.sodium, name)(*map(to_js, arguments)).to_bytes()


crypto_sign = _bind("crypto_sign")
crypto_sign_open = _bind("crypto_sign_open")
crypto_scalarmult = _bind("crypto_scalarmult")
crypto_scalarmult_base = _bind("crypto_scalarmult_base")
crypto_box_seal = _bind("crypto_box_seal")
crypto_box_seal_open = _bind("crypto_box_seal_open")
_encrypt = _bind("crypto_aead_xchacha20poly1305_ietf_encrypt")
_decrypt = _bind("crypto_aead_xchacha20poly1305_ietf_decrypt")


def crypto_sign_seed_keypair(seed: bytes) -> tuple[bytes, bytes]:
    pair = js.sodium.crypto_sign_seed_keypair(to_js(seed))
    return pair.publicKey.to_bytes(), pair.privateKey.to_bytes()


def crypto_aead_xchacha20poly1305_ietf_encrypt(data: bytes, aad: bytes, nonce: bytes, key: bytes) -> bytes:
    return _encrypt(data, aad, jsnull, nonce, key)


def crypto_aead_xchacha20poly1305_ietf_decrypt(data: bytes, aad: bytes, nonce: bytes, key: bytes) -> bytes:
    return _decrypt(jsnull, data, aad, nonce, key)
