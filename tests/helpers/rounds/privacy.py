"""Federations with secure aggregation or differential privacy, and what they publish."""

from dataclasses import replace

from edgetrain import keys
from edgetrain.common.p256 import new_key
from edgetrain.contracts import Manifest, ProgramPointer, TrainClientRequest
from edgetrain.federated.masking.keeper import Keeper, MemoryAnswers
from edgetrain.server.rounds.run_loop import execute_run
from edgetrain.server.rounds.train_client import train_client
from edgetrain.storage.base import read_record
from tests.helpers.fakes.stores import memory_stores
from tests.helpers.rounds.federation import Federation, put_data


def world(keeper: Keeper | None = None, **more) -> Federation:
    """Return a federation with a mask keeper."""
    stores = replace(memory_stores(), keeper=keeper or Keeper(new_key(), MemoryAnswers()))
    made = Federation(stores, **more)
    put_data(made.stores, clients=10)
    return made


def published(world, run_id, **given):
    """Play a whole run in which every client is drawn, and return its manifest."""

    def train(cohort, batches):
        for batch in batches:
            request = TrainClientRequest(run_id=run_id, round=cohort.round, batch=batch, deadline=cohort.deadline)
            train_client(world.sessions, world.programs, request)

    given = {"task": "toy", "rounds": 2, "clients_per_round": 10, **given}
    done = execute_run(world.stores, world.sessions, world.programs, run_id, given, train, lambda _: None)
    return read_record(world.stores.models, done.manifest_key, Manifest)


def with_origin(world, origin):
    key = keys.program_pointer("toy")
    pointer = read_record(world.stores.models, key, ProgramPointer).model_copy(update={"origin": origin})
    world.stores.models.put(key, pointer.model_dump_json().encode())


def budget(world, epsilon):
    world.state_table.change_privacy_budget("toy", lambda row: row.model_copy(update={"epsilon": epsilon}))
