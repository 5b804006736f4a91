"""Find this machine's address on its network, show it as a QR code, and create a certificate for it.

They are for serving the web app over HTTPS to a phone on the same network.
"""

import io
import ipaddress
import socket
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Final

import segno
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID

from localcloud.errors import NetworkMissing

#: An address reserved for documentation (RFC 5737). Nothing is sent to it.
ELSEWHERE: Final = ("203.0.113.1", 9)
#: The wildcard address. It can be bound, but clients cannot use it, so `check_own` refuses it like a foreign one.
ANY: Final = "0.0.0.0"  # noqa: S104 # nothing listens there
#: Validity of the certificate. Phones reject certificates with a validity of years.
DAYS: Final = 30


@dataclass(frozen=True)
class Certificate:
    """PEM files for a server."""

    certificate: Path
    key: Path


def own_address() -> str:
    """Return the address under which other devices on the network reach this machine.

    Raises:
        NetworkMissing: there is no network connection.
    """
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        try:
            probe.connect(ELSEWHERE)  # for UDP, this only makes the system choose the local address of a route
        except OSError as error:
            raise NetworkMissing(
                "this machine has no network connection",
                "connect it to the phone's network, or choose an address with --host",
            ) from error
        return str(probe.getsockname()[0])


def check_own(host: str) -> None:
    """Check that `host`, an IPv4 address or a name, belongs to this machine.

    Raises:
        NetworkMissing: it does not.
    """
    with socket.socket(socket.AF_INET) as probe:
        try:
            # The system refuses to bind an address of another machine. Port 0 stands for any free port.
            probe.bind((host, 0))
            address = probe.getsockname()[0]
        except OSError:
            address = ANY
    if address == ANY:
        raise NetworkMissing(
            f"--host {host}: expected an IPv4 address of this machine, or its name; omit --host to detect it"
        )


def in_squares(address: str) -> str:
    """Return a QR code for a terminal, with two modules per character."""
    drawn = io.StringIO()
    # The lowest level of error correction gives the smallest code. A *module* is one of its squares.
    segno.make(address, error="l").terminal(drawn, compact=True)
    return drawn.getvalue()


def make_certificate(host: str, folder: Path) -> Certificate:
    """Create a self-signed certificate for an address or a name. Browsers show a warning for it."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "A cloud on this network")])
    now = datetime.now(UTC)
    certificate = (
        x509.CertificateBuilder()
        .subject_name(name)
        .issuer_name(name)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        # The certificate is also valid for a device whose clock is behind.
        .not_valid_before(now - timedelta(days=1))
        .not_valid_after(now + timedelta(days=DAYS))
        .add_extension(x509.SubjectAlternativeName([_named(host)]), critical=False)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH]), critical=False)
        .sign(key, hashes.SHA256())
    )
    files = Certificate(folder / "certificate.pem", folder / "key.pem")
    files.certificate.write_bytes(certificate.public_bytes(serialization.Encoding.PEM))
    # The file gets its restricted mode before the key is written to it.
    files.key.touch(mode=0o600)
    files.key.write_bytes(
        key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    )
    return files


def _named(host: str) -> x509.GeneralName:
    """Return the host as an entry of a certificate, which has different types for IP addresses and for names."""
    try:
        return x509.IPAddress(ipaddress.ip_address(host))
    except ValueError:
        return x509.DNSName(host)
