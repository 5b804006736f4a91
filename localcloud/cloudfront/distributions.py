"""The registry of this cloud's CloudFront distributions and header policies, and the ids that they get.

CloudFormation's providers add and remove them, and the web server finds a distribution by a request's host. Ids and
domains are derived from the resources' names, so they stay the same after a restart.

A parameter `identity` is the id of a distribution or of a policy.
"""

import hashlib
import threading
from typing import Final

from localcloud.cloudfront.cache import Cache
from localcloud.cloudfront.configuration import Distribution
from localcloud.cloudfront.policies import HeadersPolicy
from localcloud.place import ACCOUNT, LOOPBACK, PARTITION

#: Host names of this machine. They select the enabled distribution that was created last.
OWN_HOSTS: Final = (LOOPBACK, "localhost", "[::1]")
ID_LETTERS: Final = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ"
ID_LENGTH: Final = 13


class Distributions:
    """Distributions in order of creation, header policies by id, and the shared cache."""

    def __init__(self, cache: Cache | None = None) -> None:
        self.cache = cache or Cache()
        self._distributions: dict[str, Distribution] = {}
        self._policies: dict[str, HeadersPolicy] = {}
        self._lock = threading.Lock()

    def keep(self, distribution: Distribution) -> None:
        """Add or update a distribution. An update does not invalidate cached responses."""
        with self._lock:
            self._distributions[distribution.id] = distribution

    def remove(self, identity: str) -> None:
        """Remove a distribution."""
        with self._lock:
            self._distributions.pop(identity, None)
        self.cache.invalidate(identity, ["/*"])

    @property
    def is_empty(self) -> bool:
        """Return True if there are no distributions."""
        return not self._distributions

    def find(self, host: str) -> Distribution | None:
        """Return the distribution for a `Host` header, or None.

        Disabled ones are ignored. This machine's own names select the distribution that was created last.
        `d1abc.cloudfront.net`, an alias, or `d1abc.localhost` select a particular one.
        """
        # The port is removed. `[::1]` has colons and no port.
        name = host.lower().rsplit(":", 1)[0] if not host.endswith("]") else host.lower()
        with self._lock:
            enabled = [
                distribution for distribution in reversed(self._distributions.values()) if distribution.is_enabled
            ]
        if name in OWN_HOSTS:
            return enabled[0] if enabled else None
        return next((distribution for distribution in enabled if name in _names_of(distribution)), None)

    def keep_policy(self, identity: str, policy: HeadersPolicy) -> None:
        """Add or replace a response headers policy."""
        with self._lock:
            self._policies[identity] = policy

    def remove_policy(self, identity: str) -> None:
        with self._lock:
            self._policies.pop(identity, None)

    def policy(self, identity: str) -> HeadersPolicy:
        """Return the policy with this id, or an empty one."""
        return self._policies.get(identity, HeadersPolicy(()))


def _names_of(distribution: Distribution) -> tuple[str, ...]:
    label = distribution.domain.split(".", 1)[0]
    return (distribution.domain, f"{label}.localhost", *(alias.lower() for alias in distribution.aliases))


def identity_of(name: str) -> str:
    """Derive an id such as `E0123456789ABC` from a name."""
    return "E" + _letters(name, "id")


def domain_of(name: str) -> str:
    """Derive a domain such as `d0123456789abc.cloudfront.net` from a name."""
    return f"d{_letters(name, 'domain').lower()}.cloudfront.net"


def arn_of(identity: str) -> str:
    """Return the distribution's ARN, for the conditions of bucket policies."""
    return f"arn:{PARTITION}:cloudfront::{ACCOUNT}:distribution/{identity}"


def _letters(name: str, what: str) -> str:
    number = int.from_bytes(hashlib.sha256(f"{what}\0{name}".encode()).digest(), "big")
    letters = []
    for _ in range(ID_LENGTH):
        number, index = divmod(number, len(ID_LETTERS))
        letters.append(ID_LETTERS[index])
    return "".join(letters)
