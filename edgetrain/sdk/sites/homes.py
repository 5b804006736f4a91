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

#: The folder next to a server's policy, with its key, its work in progress and its audit log.
STATE_FOLDER: Final = ".edgetrain-site"
# The mode of that folder: only its owner may enter it.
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
        # A device's policy need not have a name.
        self.folder = beside / STATE_FOLDER / (policy.name or "device")

    @cached_property
    def store(self) -> ObjectStore:
        """The site's folder. Its private parent is created on first use."""
        self.folder.parent.mkdir(exist_ok=True, mode=PRIVATE)
        return DurableFolder(self.folder)

    def tell_courier(self, request: SiteStep) -> Asked:
        """Run the courier, which has the site's keys and talks to the operator, in this process."""
        return Courier(self.store, UrllibHttp()).serve(request)

    @contextmanager
    def data(self) -> Iterator[OpenData]:
        """Yield what opens a task's data where they are. Relative paths begin at the policy's folder."""
        yield in_folders(self._beside)
