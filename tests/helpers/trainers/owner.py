"""An owner's machine that runs a trainer's code."""

from dataclasses import dataclass
from pathlib import Path

from edgetrain import keys
from edgetrain.clients.site.courier import Courier
from edgetrain.clients.site.places import in_folders
from edgetrain.clients.site.policy_file import policy_of
from edgetrain.clients.site.serving import work_once
from edgetrain.clients.site.worker import Worker
from edgetrain.contracts import Ticket, program_hash
from edgetrain.contracts.trainers import contents_of
from edgetrain.federated import weights
from edgetrain.models.runtime.trainers.program import load_program
from edgetrain.storage.folder import FolderStore
from tests.helpers.devices.machines import Client
from tests.helpers.fakes.trainer_files import built_from
from tests.helpers.owners import OnServer

DAY = 86_400


@dataclass
class Owner:
    """A device, or a site on a server. Each turn is that of a new process, unless there is a `worker`."""

    client: Client
    is_site: bool
    days: int = 0
    worker: Worker | None = None

    def offer(self, file: Path) -> None:
        built = built_from(file)
        cloud = self.client.cloud
        self.code = built.spec.trainer.code
        named = contents_of(built.spec.trainer)
        self.files = {name: cloud.file(b"".join(built.delivery.pieces(one.sha256))) for name, one in named.items()}
        program, spec = (cloud.file(built.files[name]) for name in (keys.TRAINER_FILE, keys.SPEC_FILE))
        self.terms = {"program": program, "spec": spec, "trainer": self.code, "files": tuple(self.files.values())}
        self.program = program_hash(program.sha256, spec.sha256)

    def turn(self, number: int, **changes) -> float | None:
        """Return what the counted update adds to the bias."""
        cloud = self.client.cloud
        before = len(self.client.cloud.counted)
        ticket = cloud.open_round(number, **self.terms | changes)
        self._as_site() if self.is_site else self._as_device(ticket)
        return None if len(cloud.counted) == before else round(float(weights.decode(cloud.counted[-1])["bias"][0]), 3)

    def downloads(self, name: str) -> int:
        return self.client.cloud.asked.count(self.files[name].sha256)

    def copies(self, name: str) -> list[Path]:
        return list(self.client.folder.rglob(f"{self.files[name].sha256}*"))

    def _as_device(self, ticket: Ticket) -> None:
        self.client._load = load_program
        self.client.start(codes=[self.code]).take_part(ticket)

    def _as_site(self) -> None:
        toy = {"data": "data", "programs": [self.program], "trainers": [self.code], "min_examples": 5}
        policy = policy_of({"name": "porch", "tasks": {"toy": toy}}, "policy")
        folder = self.client.folder
        store = FolderStore(folder / "site")
        api = OnServer(self.client)

        def clock():
            return 1.8e9 + self.days * DAY

        courier = Courier(store, self.client.cloud, clock)
        courier._call = lambda _, call: call(api)
        self.last = self.worker or Worker(store, in_folders(folder), clock, load=load_program)
        work_once(store, courier, self.last, policy)
