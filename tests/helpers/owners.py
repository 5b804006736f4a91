"""The three ways to train within a privacy budget, behind one interface. Each turn starts the program anew."""

import hashlib
import re
import time
from contextlib import redirect_stderr, redirect_stdout
from dataclasses import dataclass, field
from io import StringIO
from typing import Any

from edgetrain.cli.commands.device import train
from edgetrain.clients.site.courier import Courier
from edgetrain.clients.site.places import in_folders
from edgetrain.clients.site.policy_file import read_policy
from edgetrain.clients.site.serving import work_once
from edgetrain.clients.site.worker import Worker
from edgetrain.contracts import SiteAnswer, SiteTerms, SiteTicket, Ticket, UpdateOffer, program_hash
from edgetrain.contracts.sites.declarations import Spending
from edgetrain.owners.site.homes import Server
from edgetrain.sdk.sites.owner import open_site
from tests.helpers.devices.machines import Client
from tests.helpers.fakes.programs import SPEC

PROGRAM = program_hash(*(hashlib.sha256(body).hexdigest() for body in (b"program", SPEC.model_dump_json().encode())))


@dataclass
class WithOptions:
    """`edgetrain device train --max-epsilon`. `shown` is the output of its last turn."""

    client: Client
    epsilon: float = 3.0
    keeper: str | None = None
    shown: str = ""

    def turn(self, number: int = 1, **terms: Any) -> bool:
        """Open a round, and return whether an update has counted in it."""
        self.client.cloud.open_round(number, **terms)
        return self.again()

    def again(self) -> bool:
        """Work on the open round."""
        counted = len(self.client.cloud.counted)
        self.client.cloud.now = time.time()
        with redirect_stdout(shown := StringIO()), redirect_stderr(shown):
            self._work()
        self.shown = " ".join(shown.getvalue().split())
        return len(self.client.cloud.counted) > counted

    def spent(self) -> float:
        """Return the epsilon that the owner is shown, with three digits."""
        cloud = self.client.cloud
        ticket = cloud.ticket
        cloud.ticket = None
        self.again()
        cloud.ticket = ticket
        return float(re.findall(r"has spent epsilon (\S+)", self.shown)[0])

    def _work(self) -> None:
        data = self.client.folder / "data"
        self._train(data=data, max_epsilon=self.epsilon, mask_keeper=self.keeper)

    def _train(self, **options: Any) -> None:
        train(task="toy", once=True, folder=self.client.folder / "device", **options)


@dataclass
class WithPolicy(WithOptions):
    """`edgetrain device train --policy`. The policy's file is in the folder `place`."""

    place: str = "policy"

    def file(self, beginning: str = ""):
        file = self.client.folder / self.place / "site.toml"
        file.parent.mkdir(exist_ok=True)
        task = f'[tasks.toy]\ndata = "../data"\nprograms = ["{PROGRAM}"]\nmin_examples = 5\n'
        keeper = "" if self.keeper is None else f'mask_keeper = "{self.keeper}"\n'
        file.write_text(f"{beginning}max_epsilon = {self.epsilon}\n{task}{keeper}")
        return file

    def log(self):
        return open_site(self.client.folder / self.place / "site.toml", progress=False).log()

    def _work(self) -> None:
        self._train(policy=self.file())


@dataclass
class OnServer(WithPolicy):
    """A site's courier and worker, which get the same tickets, and answer through the same routes."""

    answers: list[SiteAnswer] = field(default_factory=list)

    def spent(self) -> float:
        self.file('name = "porch"\n')
        return float(f"{self.log().epsilon or 0:.3g}")

    def _work(self) -> None:
        file = self.file('name = "porch"\n')
        policy = read_policy(file)
        store = Server(policy, file.parent).store
        courier = Courier(store, self.client.cloud)
        courier._call = lambda _, call: call(self)
        work_once(store, courier, Worker(store, in_folders(file.parent), load=self.client._load), policy)

    def describe_program(self, _task: str, _program: str) -> None:
        """Answer as the API does for a program that is no longer the task's current one."""

    def site_work(self, _: str | None) -> SiteTicket:
        ticket: Ticket = self.client.cloud.ticket
        terms = SiteTerms(work="train", task="toy", run_id=ticket.run_id, round=ticket.round, sites=("porch", "b"))
        return SiteTicket(ticket=ticket.ticket, terms=terms, training=ticket, seconds=60)

    def site_declare(self, _: object) -> Spending:
        return Spending()

    def site_answer(self, answer: SiteAnswer, update: bytes = b"") -> None:
        self.answers.append(answer)
        offer: UpdateOffer | None = answer.offer
        if offer is not None:
            self.client.api.send_update(self.client.cloud.ticket, offer, update)
