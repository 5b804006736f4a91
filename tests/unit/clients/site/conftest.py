"""Operators in this process, with and without sites."""

from collections.abc import Iterator
from pathlib import Path

import numpy as np
import pytest

from edgetrain.common.p256 import new_key
from edgetrain.federated.masking.keeper import Keeper, MemoryAnswers
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.server.state.fleet.sites import SiteStore
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.state.state_table import DynamoStateTable
from edgetrain.storage.rows import TableRows
from tests.helpers.fakes.aws import fake_dynamodb
from tests.helpers.fakes.contributions import Bucket, create_state_table
from tests.helpers.fakes.devices import MemoryTable
from tests.helpers.fakes.stores import MemoryStore
from tests.helpers.rounds.federation import put_program
from tests.helpers.sites.operator import SITES, Operator, examples_of


@pytest.fixture
def empty() -> Iterator[Operator]:
    """Return an operator with a program and a mask keeper, but without data or sites."""
    with fake_dynamodb() as dynamodb:
        create_state_table(dynamodb, "ledger")
        # The rows of sites and devices are in no transaction, and moto would take longer for them than most tests.
        table = MemoryTable()
        rows = TableRows(table, "ledger")
        stores = RoundStores(
            data=MemoryStore(),
            runs=Bucket(),
            models=Bucket(),
            state_table=DynamoStateTable(dynamodb, "ledger"),
            tickets=TicketStore(dynamodb, "ledger"),
            sites=SiteStore(rows),
            keeper=Keeper(new_key(), MemoryAnswers()),
        )
        put_program(stores)
        made = Operator(stores=stores, table=table)
        made.connect(rows)
        yield made


@pytest.fixture
def operator(empty: Operator, tmp_path: Path) -> Operator:
    """Return an operator whose three sites have joined."""
    for name, (account, count) in SITES.items():
        (folder := tmp_path / name).mkdir()
        x, y = examples_of(name, count)
        np.savez(folder / "patients.npz", x=x, y=y)
        empty.sites[name] = empty.new_site(name, account, folder)
        empty.sites[name].join(empty.code(name, account))
    return empty
