"""Devices' tokens can be read by other JWT implementations, and invalid ones are rejected."""

import base64
import json

import pytest
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from joserfc import jwt
from joserfc.jwk import ECKey

from edgetrain import limits
from edgetrain.common import p256
from edgetrain.errors import KeyInvalid, TokenRefused
from edgetrain.federated.fleet.purposes import purpose_of
from edgetrain.federated.fleet.tokens import check_token, new_token, read_token

NOW = 1_800_000_000.5
KEY = p256.new_key()
#: Object identifiers in DER: prime256v1 and id-ecPublicKey.
CURVE = bytes.fromhex("2a8648ce3d030107")
ALGORITHM = bytes.fromhex("2a8648ce3d0201")
TOKEN = new_token(KEY, "device", "ours", NOW)


def check(text: str, *, key: p256.PrivateKey = KEY, audience: str = "ours", now: float = NOW) -> None:
    check_token(read_token(text), key.public_key(), audience, now)


def part(value: object) -> str:
    return base64.urlsafe_b64encode(json.dumps(value).encode()).rstrip(b"=").decode()


def test_others_read_them_and_we_read_others():
    key = ECKey.import_key(p256.private_pem(KEY).decode())
    claims = jwt.decode(TOKEN, key, algorithms=["ES256"]).claims
    assert (claims["iss"], claims["aud"], claims["exp"] - claims["iat"]) == ("device", "ours", 300)
    check(jwt.encode({"alg": "ES256", "typ": "JWT"}, claims, key, algorithms=["ES256"]))


def test_each_has_a_unique_id():
    ids = {read_token(new_token(KEY, "device", "ours", NOW)).claims.jti for _ in range(20)}
    assert len(ids) == 20


@pytest.mark.parametrize("late", [-limits.DEVICE_CLOCK_SECONDS, 0, 299, 299 + limits.DEVICE_CLOCK_SECONDS])
def test_clocks_may_differ(late: float):
    check(TOKEN, now=NOW + late)


@pytest.mark.parametrize(
    ("how", "words"),
    [
        ({"now": NOW + 301 + limits.DEVICE_CLOCK_SECONDS}, "expired"),
        ({"now": NOW - 2 - limits.DEVICE_CLOCK_SECONDS}, "future"),
        ({"audience": "another"}, "another deployment"),
        ({"key": p256.new_key()}, "not signed with the device"),
    ],
)
def test_it_is_refused(how, words: str):
    with pytest.raises(TokenRefused, match=words):
        check(TOKEN, **how)


def test_one_that_holds_for_a_year_is_refused():
    claims = read_token(TOKEN).claims.model_dump() | {"exp": int(NOW) + 365 * 86_400}
    key = ECKey.import_key(p256.private_pem(KEY).decode())
    with pytest.raises(TokenRefused, match="too long"):
        check(jwt.encode({"alg": "ES256", "typ": "JWT"}, claims, key, algorithms=["ES256"]))


HEAD, BODY, SIGNATURE = TOKEN.split(".")
NONE = f"{part({'alg': 'none'})}.{BODY}."


@pytest.mark.parametrize(
    "text",
    [
        "",
        "a.b",
        "a.b.c.d",
        f"{HEAD}.{BODY}",
        f"{HEAD}.{BODY}.",
        f"{HEAD}.{BODY}.{SIGNATURE}=",
        f"{HEAD}.{BODY}.{SIGNATURE[:-2]}",
        NONE,
        f"{part({'alg': 'HS256', 'typ': 'JWT'})}.{BODY}.{SIGNATURE}",
        f"{part({'alg': 'ES256', 'typ': 'JWT', 'jwk': {}})}.{BODY}.{SIGNATURE}",
        f"{part([])}.{BODY}.{SIGNATURE}",
        f"{HEAD}.{part({'iss': 'device'})}.{SIGNATURE}",
        f"{HEAD}.{part({'iss': '../x', 'aud': 'ours', 'iat': 1, 'exp': 2, 'jti': 'x'})}.{SIGNATURE}",
        f"{HEAD}.{part({'iss': 'device', 'aud': 'ours', 'iat': '1', 'exp': 2, 'jti': 'x'})}.{SIGNATURE}",
        f"{HEAD}.{BODY}.{SIGNATURE}é",
        "[" * 1_400 + ".b.c",
        "a" * 2_000,
    ],
)
def test_foreign_tokens(text: str):
    with pytest.raises(TokenRefused):
        check(text)


def test_a_token_names_its_purpose():
    for purpose in ("read", "change", None):
        token = new_token(KEY, "device", "ours", NOW, purpose)
        check(token)
        assert purpose_of(read_token(token).claims.jti) == purpose
    assert purpose_of("reader") is purpose_of("8c0f5c2e-read") is None


@pytest.mark.parametrize("changed", range(0, len(SIGNATURE), 7))
def test_a_changed_signature(changed: int):
    other = "A" if SIGNATURE[changed] != "A" else "B"
    with pytest.raises(TokenRefused):
        check(f"{HEAD}.{BODY}.{SIGNATURE[:changed]}{other}{SIGNATURE[changed + 1 :]}")


def test_keys_of_another_kind():
    from cryptography.hazmat.primitives.asymmetric import ec, ed25519

    for other in (ec.generate_private_key(ec.SECP384R1()), ed25519.Ed25519PrivateKey.generate()):
        with pytest.raises(KeyInvalid, match="another type"):
            p256.read_private(p256.private_pem(other))  # type: ignore[arg-type]
        with pytest.raises(KeyInvalid, match="another type"):
            p256.read_public(p256.public_pem(other.public_key()))  # type: ignore[arg-type]
    # The same key with an unknown curve, and with an unknown algorithm.
    der = KEY.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    for named in (CURVE, ALGORITHM):
        unknown = der.replace(named, named[:-1] + b"\x7f")
        assert unknown != der
        with pytest.raises(KeyInvalid, match="cannot be read"):
            p256.read_public_der(unknown)
        pem = f"-----BEGIN PUBLIC KEY-----\n{base64.encodebytes(unknown).decode()}-----END PUBLIC KEY-----\n"
        with pytest.raises(KeyInvalid, match="cannot be read"):
            p256.read_public(pem)
    for rubbish in ("", "-----BEGIN PUBLIC KEY-----\nAAAA\n-----END PUBLIC KEY-----\n"):
        with pytest.raises(KeyInvalid, match="cannot be read"):
            p256.read_public(rubbish)
