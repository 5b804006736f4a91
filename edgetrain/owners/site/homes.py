"""Give a site's owner one interface, `Home`, to the two places in which a site can run.

`Server` is a site in a folder on the owner's machine, and `InAccount` in `in_account.py` is one in the owner's AWS
account. The owner's commands (`sdk/sites/owner.py`) work with either. A device with a policy also uses `Server`, for
the folder of its audit log. The *policy* is the owner's file that says what the site may do and share.
"""

from collections.abc import Iterator
from contextlib import AbstractContextManager, closing, contextmanager
from functools import cached_property
from pathlib import Path
from typing import Final, Protocol

from edgetrain.clients.device.http import UrllibHttp
from edgetrain.clients.site.courier import Courier
from edgetrain.clients.site.mirror import mirror
from edgetrain.clients.site.places import OpenData, in_folders
from edgetrain.cloud.s3_copies import S3Copies
from edgetrain.contracts import Asked, SitePolicy, SiteStep, TaskPolicy
from edgetrain.migrations.folders.sites import check_site_format
from edgetrain.storage.base import ObjectStore
from edgetrain.storage.folder import DurableFolder

#: The folder next to a server's policy, with its key, its work in progress and its audit log.
STATE_FOLDER: Final = ".edgetrain-site"
# The mode of that folder: only its owner may enter it.
PRIVATE: Final = 0o700


class Home(Protocol):
    """The place in which a site runs, accessed with the rights of its owner."""

    @property
    def store(self) -> ObjectStore:
        """The site's bucket or folder. Raises `NotDeployed` if its stack is missing."""
        ...

    @property
    def policy_in_force(self) -> str | None:
        """The SHA-256 of the policy that the site applies; None if it is not deployed."""
        ...

    def tell_courier(self, request: SiteStep) -> Asked:
        """Let the courier run one step, and return its reply.

        The owner uses this to join or leave, to fetch a program's description, and to read or renew the site's key for
        its peers. The reply has the type `Asked` for every step.
        """
        ...

    def data(self) -> AbstractContextManager[OpenData]:
        """Make the site's data readable on this machine during a `with` block.

        The block gets a function that takes a task's name and its rules in the policy. That function returns the folder
        with the task's files, and a hash that changes when they do.
        """
        ...


class Server:
    """The `Home` of a site on a server. `beside` is the folder of the policy's file, in which its state is kept."""

    def __init__(self, policy: SitePolicy, beside: Path) -> None:
        # A server has nothing to deploy, so the given policy counts as the one in force.
        self.policy_in_force = policy.sha256
        self._beside = beside
        # A device's policy need not have a name.
        self.folder = beside / STATE_FOLDER / (policy.name or "device")

    @cached_property
    def store(self) -> ObjectStore:
        """The site's folder. Its private parent is created on first use."""
        self.folder.parent.mkdir(exist_ok=True, mode=PRIVATE)
        store = DurableFolder(self.folder)
        check_site_format(store, str(self.folder))
        return store

    def tell_courier(self, request: SiteStep) -> Asked:
        """Run the courier, which has the site's keys and talks to the operator, in this process."""
        return Courier(self.store, UrllibHttp()).serve(request)

    @contextmanager
    def data(self) -> Iterator[OpenData]:
        """Yield a function that finds each task's folder, or brings a copy of its objects in S3 up to date.

        Relative paths begin at `beside`. The copies are deleted afterwards.
        """
        with closing(S3Copies()) as copies:

            def open_data(task: str, rules: TaskPolicy) -> tuple[Path, str]:
                if rules.in_s3 is None:
                    return in_folders(self._beside)(task, rules)
                bucket, prefix = rules.in_s3
                with copies.explain_errors(rules.data or ""):
                    return copies.folder / task, mirror(copies.open_bucket(bucket), prefix, copies.folder / task)

            yield open_data
