"""Train one small round on a temporary task, and delete all that it has stored.

This is part of the *check* `edgetrain doctor --deployed`, and shows that a deployment can really train.
`examination.py` calls `check_round`, and `leftovers.py` calls `delete_round`. The task, the run and the run's Step
Functions execution all have the check's random `name`.

A `Federation` gives access to the deployment's buckets (`data`, `runs`, `models`), its state table and its executions.
A `Finding` is one line of the doctor's result: `ok`, `warn` or `fail`, with a topic, what was found, and a remedy.
"""

import json
import time
from typing import Final

from edgetrain import keys
from edgetrain.aws import row_keys
from edgetrain.cloud.clouds import poll_interval
from edgetrain.cloud.federation import Federation
from edgetrain.cloud.findings import Finding, fail, ok, warn
from edgetrain.common.installation import install_command
from edgetrain.contracts import Manifest
from edgetrain.datasets.owners import format_client_id
from edgetrain.errors import ExtraMissing
from edgetrain.importing.task_data import import_data
from edgetrain.importing.tasks.programs import upload_program
from edgetrain.server.state.run_index import StoredRunIndex
from edgetrain.storage.base import read_record
from edgetrain.storage.executions import Execution
from edgetrain.storage.rows import TableRows
from edgetrain.tasks.builtin.digits import Digits
from edgetrain.tasks.compiler.building import load_or_build
from edgetrain.tasks.compiler.built_programs import program_id_of
from edgetrain.tasks.partition import Split

TOPIC: Final = "round"
CLIENTS: Final = 2
#: Guessing among the ten digits gives about 0.1.
MIN_ACCURACY: Final = 0.5
#: The round's deadline for the clients.
ROUND_SECONDS: Final = 120
#: How long the check waits for the whole run, with its functions' cold starts.
RUN_SECONDS: Final = 600


def check_round(federation: Federation, name: str) -> Finding:
    """Train one round on the sample digits through the state machine, and judge the version that it publishes.

    `name` becomes the name of the temporary task, and the id of its run.
    """
    try:
        _import_digits(federation, name)
    except ExtraMissing, ModuleNotFoundError:
        return warn(TOPIC, "not checked, because its task needs TensorFlow and scikit-learn", install_command())
    run_input = {
        "task": name,
        "run_id": name,
        "rounds": 1,
        "min_clients": CLIENTS,
        "round_timeout_seconds": ROUND_SECONDS,
    }
    federation.executions.start(name, json.dumps(run_input))
    execution = _await_end(federation, name)
    if execution is None or execution.status == "RUNNING":
        remedy = "try again when no run is active; `edgetrain doctor --target aws` shows Lambda's quota"
        return fail(TOPIC, f"it has not ended within {RUN_SECONDS} s", remedy)
    if execution.status != "SUCCEEDED":
        remedy = "read `edgetrain logs`, and see docs/runbook.md#a-run-failed"
        return fail(TOPIC, f"{execution.error or execution.status}: {execution.cause}", remedy)
    # The task is new, so the run has published version 1.
    manifest = read_record(federation.models, keys.model_file(name, 1, keys.MANIFEST_FILE), Manifest)
    accuracy = manifest.metrics["accuracy"]
    if accuracy < MIN_ACCURACY:
        found = f"its model has an accuracy of {accuracy:.2f}: expected at least {MIN_ACCURACY}"
        return fail(TOPIC, found, "report a bug with this output, unless you have changed the functions")
    return ok(TOPIC, f"{CLIENTS} clients train, and their average has learned the digits")


def _import_digits(federation: Federation, name: str) -> None:
    """Store the data and the program of the sample task under another name.

    `edgetrain setup` has usually cached the program.
    """
    built = load_or_build(Digits())
    spec = built.spec.model_copy(update={"task": name})
    files = {**built.files, keys.SPEC_FILE: spec.model_dump_json().encode()}
    upload_program(federation.models, name, program_id_of(files), files)
    # A task's name is an attribute of its class, so another name needs a subclass.
    renamed = type("RenamedDigits", (Digits,), {"name": name})
    # A large `alpha` gives both clients nearly the same mix of digits.
    import_data(federation, renamed(), Split(clients=CLIENTS, alpha=100, seed=0))


def _await_end(federation: Federation, name: str) -> Execution | None:
    """Wait up to `RUN_SECONDS` for an execution to end, and return it, even if it is still running.

    Return None if it does not exist.
    """
    deadline = time.monotonic() + RUN_SECONDS
    while True:
        execution = federation.executions.named(name)
        if execution is None or execution.status != "RUNNING" or time.monotonic() > deadline:
            return execution
        time.sleep(poll_interval(federation.is_local))


def delete_round(federation: Federation, rows: TableRows, name: str) -> None:
    """Delete the task and the run of a check from the buckets and from the state table, whose `rows` are given.

    A running execution is first awaited, because a stop would not keep its functions from writing. It is stopped only
    if it does not end in time.
    """
    execution = _await_end(federation, name)
    if execution is not None and execution.status == "RUNNING":
        federation.executions.stop(execution.arn, "the check has ended")
    # The run has entries in the index of runs, and its own row.
    StoredRunIndex(rows).remove_only_run(name)
    rows.delete(row_keys.DYNAMO_RUNS, name)
    # The state table has a partition for each client, one for the only round, and one for the task's versions.
    clients = [row_keys.dynamo_client(name, format_client_id(number)) for number in range(CLIENTS)]
    for partition in (*clients, row_keys.dynamo_round(name, 1), row_keys.dynamo_model(name)):
        for item in rows.items(partition):
            rows.delete(partition, item["SK"]["S"])
    for store, prefix in (
        (federation.models, keys.models_prefix(name)),
        (federation.models, keys.programs_prefix(name)),
        (federation.runs, keys.run_prefix(name)),
        (federation.data, keys.datasets_prefix(name)),
    ):
        # Deleting by S3 version leaves no noncurrent version of an object behind.
        store.delete(list(store.versions(prefix)))
