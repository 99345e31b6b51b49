"""Cryptographic primitives: published test vectors and invalid inputs."""

import pickle

import pytest
import zmq
from zmq.utils import z85

from lms_desktop.trust.errors import DecryptionError, InvalidKeyError, KdfParamsError
from lms_desktop.trust.primitives import (
    CurveKeys,
    EncryptionKey,
    KdfParams,
    SigningKey,
    decrypt,
    derive_key,
    domain_tag,
    encrypt,
    encrypt_box,
    keyed_hash,
    tagged_hash,
    verify_signature,
)


def test_ed25519_agrees_with_rfc_8032() -> None:
    key = SigningKey(bytes.fromhex("4ccd089b28ff96da9db6c346ec114e0f5b8a319f35aba624da8cf6ed4fb8a6fb"))
    assert key.public.hex() == "3d4017c3e843895a92b70aa74d1b7ebc9c982ccf2ec4968cc0cd55f12af4660c"
    expected = (
        "92a009a9f0d4cab8720e820b5f642540a2b27b5416503f8fb3762223ebdb69da"
        "085ac1e43e15996e458f3613d0f11d8c387b2eaeb4302aeeb00d291612bb0c00"
    )
    assert key.sign(b"\x72").hex() == expected
    assert verify_signature(key.public, b"\x72", bytes.fromhex(expected))


def test_x25519_agrees_with_rfc_7748() -> None:
    key = EncryptionKey(bytes.fromhex("5dab087e624a8a4b79e17f8b83800ee66f3bb1292618b6fd1c2f8b27ff88e0eb"))
    assert key.public.hex() == "de9edb7d7b7dc1b4d35b61c2ece435373f8343c85b78674dadfc7e146f882b4f"


def test_hash_is_domain_separated_blake2b_256() -> None:
    assert domain_tag("cmd") == b"LMS/v1/cmd\0"
    assert tagged_hash(domain_tag("a"), b"b") != tagged_hash(domain_tag("b"), b"a")
    assert tagged_hash(b"", b"").hex() == "0e5751c026e543b2e8ab2eb06099daa1d1e5df47778f7787faab45cdf12fe3a8"
    assert keyed_hash(b"k" * 64, b"", b"x") != keyed_hash(b"j" * 64, b"", b"x")


def test_signature_is_bound_to_message_and_key(signer: SigningKey) -> None:
    signature = signer.sign(b"message")
    assert verify_signature(signer.public, b"message", signature)
    assert not verify_signature(signer.public, b"messagf", signature)
    assert not verify_signature(SigningKey.generate().public, b"message", signature)
    assert not verify_signature(signer.public, b"message", bytes([signature[0] ^ 1]) + signature[1:])
    assert not verify_signature(signer.public, b"message", signature[:-1])
    assert not verify_signature(signer.public[:-1], b"message", signature)
    assert not verify_signature(bytes(32), b"message", bytes(64)), "small-order keys are rejected"


def test_only_recipient_can_decrypt_box(alice: EncryptionKey, bob: EncryptionKey) -> None:
    ciphertext = encrypt_box(alice.public, b"secret")
    assert alice.decrypt_box(ciphertext) == b"secret"
    for wrong in (ciphertext[:-1], b"", bytes([ciphertext[0] ^ 1]) + ciphertext[1:]):
        with pytest.raises(DecryptionError):
            alice.decrypt_box(wrong)
    with pytest.raises(DecryptionError):
        bob.decrypt_box(ciphertext)
    with pytest.raises(InvalidKeyError):
        encrypt_box(b"short", b"secret")


def test_aead_authenticates_key_associated_data_and_ciphertext() -> None:
    key = bytes(32)
    ciphertext = encrypt(key, b"secret", b"here")
    assert decrypt(key, ciphertext, b"here") == b"secret"
    assert encrypt(key, b"secret", b"here") != ciphertext, "nonces are random"
    for wrong_key, wrong_ciphertext, associated_data in (
        (bytes([1]) * 32, ciphertext, b"here"),
        (key, ciphertext, b"there"),
        (key, ciphertext[:-1] + bytes([ciphertext[-1] ^ 1]), b"here"),
        (key, ciphertext[:30], b"here"),
    ):
        with pytest.raises(DecryptionError):
            decrypt(wrong_key, wrong_ciphertext, associated_data)


@pytest.mark.parametrize("seed", [b"", bytes(31), bytes(33)])
def test_seed_must_be_32_bytes(seed: bytes) -> None:
    for key_type in (SigningKey, EncryptionKey, CurveKeys):
        with pytest.raises(InvalidKeyError):
            key_type(seed)


def test_private_keys_are_hidden_from_repr_and_pickle() -> None:
    for key in (SigningKey(bytes([9]) * 32), EncryptionKey(bytes([9]) * 32), CurveKeys(bytes([9]) * 32)):
        assert "09090909" not in repr(key)
        with pytest.raises(TypeError):
            pickle.dumps(key)


def test_curve_keys_match_zeromq() -> None:
    keys = CurveKeys(bytes([5]) * 32)
    assert z85.decode(zmq.curve_public(z85.encode(keys.seed))) == keys.public


@pytest.mark.parametrize(
    "params",
    [KdfParams(64 * 1024, 3), KdfParams(256 * 1024, 2), KdfParams(8, 1), KdfParams(1 << 40, 3)],
)
def test_out_of_range_kdf_cost_is_rejected(params: KdfParams) -> None:
    with pytest.raises(KdfParamsError):
        derive_key(b"passphrase", bytes(16), params)


def test_salt_must_be_16_bytes() -> None:
    with pytest.raises(InvalidKeyError):
        derive_key(b"passphrase", bytes(15), KdfParams())
