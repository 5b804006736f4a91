"""Robust rules with faulty clients: accuracy, and the time to combine a round's updates.

    python -m benchmarks.accuracy.robustness [--seeds 3] [--rules median krum ...] [--out build/robustness] [--json]

Accuracy: twenty clients share the digits, and all of them train in every round. Up to 30 % of them have
flipped labels (9 for 0, 8 for 1, and so on), send random numbers, or send their update reversed and ten times as long.
Each rule is set to 30 % faulty clients, Bulyan to 20 %, its limit with twenty clients. The figure is the mean of the
last three of twelve rounds, on the test set. The rounds are those of `edgetrain simulate`.

Time: processor time of one aggregating function, from the updates in memory to the mean or the rule's result.

The output is a Markdown table; `--out` gets the measurements and an image.
"""

import argparse
import json
import os
import re
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from dataclasses import asdict
from functools import partial
from multiprocessing import get_context
from pathlib import Path
from statistics import mean
from typing import Final

import numpy as np
from threadpoolctl import threadpool_limits

from benchmarks.accuracy.faulty_clients import Fault, flip_labels, random_update, scaled_update, training
from benchmarks.accuracy.robustness_report import EVEN, NO_FAULT, Cost, Played, draw, tables
from benchmarks.accuracy.strategies import Bytes
from benchmarks.tables import add_write_option, show
from edgetrain import keys, limits
from edgetrain.cloud.federation import Federation
from edgetrain.common.quiet import quiet
from edgetrain.contracts import DataIndex, EvaluatedRound, RoundRequest, StartRunRequest, StrategySettings, TensorSpec
from edgetrain.errors import QuorumNotReached
from edgetrain.federated.strategies import get_rule
from edgetrain.federated.sums import number_format
from edgetrain.federated.sums.aggregation import Update, UpdateRules, sum_updates
from edgetrain.federated.sums.combining import combine_updates
from edgetrain.federated.weights import encode
from edgetrain.importing.imports import import_task
from edgetrain.importing.task_data import make_current
from edgetrain.server.rounds.run_loop import execute_round
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.server.rounds.start_run import start_run
from edgetrain.server.state.current_task import read_index
from edgetrain.server.state.memory_state_table import MemoryStateTable
from edgetrain.simulation.clients import PROGRAMS, SharedStores, folder_stores
from edgetrain.simulation.federation import wrap_as_federation
from edgetrain.storage.base import read_record
from edgetrain.tasks.partition import Split
from edgetrain.tasks.registry import get_task

TASK = "digits"
MODEL = "mlp"
LABELS = 10
CLIENTS = 20
ROUNDS = 12
LAST = 3
#: Dirichlet's alpha, by which each label's examples are divided among the clients.
UNEVEN_ALPHA = 0.3
EVEN_ALPHA = 100.0
RULES: Final[dict[str, dict[str, float]]] = {
    "fedavg": {},
    "median": {},
    "trimmed_mean": {"trim": 0.3},
    "geometric_median": {},
    "multi_krum": {"liars": 0.3},
    "bulyan": {"liars": 0.2},
    "krum": {"liars": 0.3},
}
FAULTS: Final[dict[str, Fault | None]] = {
    "flipped labels": None,
    "random updates": random_update,
    "scaled updates": scaled_update,
}
SHARES: Final = (0.1, 0.2, 0.3)
#: Updates and parameters for the measurement of time.
SIZES: Final = ((20, 1_000_000), (60, 1_000_000))


def play(
    stores: RoundStores, rule: str, run_id: str, seed: int, faulty: list[str], fault: Fault | None
) -> tuple[float, bool]:
    """Execute a run on the current data. Return its accuracy, and whether it reached its last round."""
    run_input = {
        "task": TASK,
        "run_id": run_id,
        "rounds": ROUNDS,
        "clients_per_round": CLIENTS,
        "seed": seed,
        "strategy": {"name": rule, **RULES[rule]},
    }
    start_run(stores, StartRunRequest(execution_arn=run_id, execution_name=run_id, input=run_input))
    train = training(stores, faulty, fault)
    scores: list[float] = []
    for number in range(1, ROUNDS + 1):
        try:
            execute_round(stores, SharedStores(stores), PROGRAMS, RoundRequest(run_id=run_id, round=number), train)
        except QuorumNotReached:
            return mean(scores[-LAST:]), False
        evaluated = read_record(stores.runs, keys.evaluated_round(run_id, number), EvaluatedRound)
        scores.append(evaluated.metrics["accuracy"])
    return mean(scores[-LAST:]), True


def import_digits(federation: Federation, alpha: float, seed: int) -> DataIndex:
    """Divide the digits among the clients, and make them the current data."""
    import_task(federation, get_task(TASK), Split(CLIENTS, alpha, seed), model=MODEL, progress=lambda _: None)
    return read_index(federation.data, TASK)


def measure_accuracy(rules: list[str], seed: int) -> list[Played]:
    """Execute all runs of a seed, which determines how the data are divided, which clients are faulty,
    and the order of examples.
    """
    played = []
    order = np.random.default_rng(seed).permutation(CLIENTS)
    with tempfile.TemporaryDirectory(prefix="robustness-") as folder, quiet(), threadpool_limits(1):
        stores = folder_stores(Path(folder), MemoryStateTable())
        federation = wrap_as_federation(stores)

        def play_all(fault: str, share: float, faulty: list[str], replacement: Fault | None) -> None:
            for rule in rules:
                run_id = re.sub(r"\W|_", "-", f"{rule}-{fault}-{len(faulty)}")
                played.append(Played(rule, fault, share, seed, *play(stores, rule, run_id, seed, faulty, replacement)))

        import_digits(federation, EVEN_ALPHA, seed)
        play_all(EVEN, 0, [], None)
        index = import_digits(federation, UNEVEN_ALPHA, seed)
        play_all(NO_FAULT, 0, [], None)
        for share in SHARES:
            faulty = [index.clients[place].client for place in order[: round(share * CLIENTS)]]
            flipped = flip_labels(federation, index, faulty, LABELS)
            for fault, replacement in FAULTS.items():
                make_current(federation.data, index if replacement else flipped)
                play_all(fault, share, faulty, replacement)
    return played


def measure_costs(rules: list[str]) -> Iterator[Cost]:
    """Combine random updates once by each rule, in one thread."""
    rng = np.random.default_rng(0)
    for clients, parameters in SIZES:
        specs = [TensorSpec(name="w", shape=(parameters,))]
        bodies = [encode({"w": rng.standard_normal(parameters, np.float32)}) for _ in range(clients)]
        updates = [Update(f"client-{i:03d}", 100, Bytes(bytearray(body))) for i, body in enumerate(bodies)]
        form = number_format.choose_number_format(clients, limits.DEFAULT_MAX_ABS_DELTA, limits.DEFAULT_MAX_EXAMPLES)
        for rule in rules:
            settings = StrategySettings.model_validate({"name": rule, **RULES[rule]})
            sink = Bytes(bytearray())
            began = time.process_time()
            with threadpool_limits(1):
                if settings.is_robust:
                    combine_updates(updates, UpdateRules(specs, form), get_rule(settings), range(parameters), sink)
                else:
                    sum_updates(updates, UpdateRules(specs, form), "examples", sink)
            yield Cost(rule, clients, parameters, time.process_time() - began)


def main() -> None:
    """Measure, or read earlier measurements; then write the tables and the image."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seeds", type=int, default=3, help="one process for each")
    parser.add_argument("--rules", nargs="+", choices=list(RULES), default=list(RULES))
    parser.add_argument("--out", type=Path, default=Path("build/robustness"), help="a folder")
    parser.add_argument("--draw", action="store_true", help="use the measurements in --out instead of measuring")
    parser.add_argument("--json", action="store_true")
    add_write_option(parser, "docs/papers.md")
    options = parser.parse_args()
    options.out.mkdir(parents=True, exist_ok=True)
    file = options.out / "robustness.json"
    if not options.draw:
        with ProcessPoolExecutor(options.seeds, get_context("spawn")) as pool:
            by_seed = pool.map(partial(measure_accuracy, options.rules), range(options.seeds))
            runs = [asdict(run) for played in by_seed for run in played]
        costs = [asdict(cost) for cost in measure_costs(options.rules)]
        seconds = round(sum(os.times()[:4]))  # with those of the other processes
        file.write_text(json.dumps({"processor_seconds": seconds, "runs": runs, "costs": costs}))
    measured = json.loads(file.read_text())
    played = [Played(**run) for run in measured["runs"]]
    draw(played, options.out / "robustness")
    if options.json:
        print(json.dumps(measured))
        return
    for name, table in tables(played, [Cost(**cost) for cost in measured["costs"]]).items():
        show(table, name, options.write)


if __name__ == "__main__":
    main()
