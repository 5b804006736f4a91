"""Where a site lives: in a folder of a server, or in an account (`in_account`)."""

from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from functools import cached_property
from pathlib import Path
from typing import Final, Protocol

from edgetrain.clients.device.http import UrllibHttp
from edgetrain.clients.site.courier import Courier
from edgetrain.clients.site.places import OpenData, in_folders
from edgetrain.contracts import Asked, SitePolicy, SiteStep
from edgetrain.storage.base import ObjectStore
from edgetrain.storage.folder import DurableFolder

#: Beside a server's policy: its key, its work in progress and its audit log.
STATE_FOLDER: Final = ".edgetrain-site"
PRIVATE: Final = 0o700


class Home(Protocol):
    """A site's place, with the rights of its owner."""

    @property
    def store(self) -> ObjectStore:
        """The site's bucket or folder. Raises `NotDeployed` if its stack is missing."""
        ...

    @property
    def policy_in_force(self) -> str | None:
        """The SHA-256 of the policy that the site applies; None if it is not deployed."""
        ...

    def tell_courier(self, request: SiteStep) -> Asked:
        """Let the courier join, leave, ask about a program, or use the site's key for its peers."""
        ...

    def data(self) -> AbstractContextManager[OpenData]:
        """Open the site's data for reading on this machine."""
        ...


class Server:
    """`Home` in a folder beside the policy's file."""

    def __init__(self, policy: SitePolicy, beside: Path) -> None:
        self.policy_in_force = policy.sha256
        self._beside = beside
        self.folder = beside / STATE_FOLDER / (policy.name or "device")

    @cached_property
    def store(self) -> ObjectStore:
        """See `Home`."""
        self.folder.parent.mkdir(exist_ok=True, mode=PRIVATE)
        return DurableFolder(self.folder)

    def tell_courier(self, request: SiteStep) -> Asked:
        """See `Home`."""
        return Courier(self.store, UrllibHttp()).serve(request)

    @contextmanager
    def data(self) -> Iterator[OpenData]:
        """See `Home`."""
        yield in_folders(self._beside)
