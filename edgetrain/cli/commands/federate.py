"""`edgetrain federate`: start a federated run and follow it."""

from typing import Annotated

import typer

from edgetrain.cli import console
from edgetrain.cli.cloud import federation
from edgetrain.cli.following import follow_to_the_end
from edgetrain.cli.options import Cloud, CloudName, DataDir, Json
from edgetrain.cli.own_tasks import check_changes
from edgetrain.cli.run_options import (
    BaseVersion,
    BatchSize,
    Budget,
    ClientsPerRound,
    ClipNorm,
    Devices,
    DeviceWait,
    Epochs,
    Epsilon,
    EvaluationClients,
    InputFile,
    LearningRate,
    MaxConcurrency,
    MinClients,
    NoiseMultiplier,
    NormStatistics,
    Optimizer,
    ProximalMu,
    Rounds,
    RoundTimeout,
    RunId,
    SecureAggregation,
    Seed,
    ServerLearningRate,
    Steps,
    Strategy,
    TargetMetric,
    TaskName,
    UpdateNorm,
    Weighting,
    private_fields,
)
from edgetrain.cli.typed_input import compose, parse_target

CLIENTS = 10


def federate(
    *,
    task: TaskName = None,
    rounds: Rounds = None,
    clients_per_round: ClientsPerRound = None,
    devices: Devices = None,
    strategy: Strategy = None,
    server_learning_rate: ServerLearningRate = None,
    weighting: Weighting = None,
    target: TargetMetric = None,
    budget: Budget = None,
    base_version: BaseVersion = None,
    epsilon: Epsilon = None,
    noise_multiplier: NoiseMultiplier = None,
    update_norm: UpdateNorm = None,
    seed: Seed = None,
    run_id: RunId = None,
    input_file: InputFile = None,
    epochs: Epochs = None,
    batch_size: BatchSize = None,
    optimizer: Optimizer = None,
    learning_rate: LearningRate = None,
    steps: Steps = None,
    proximal_mu: ProximalMu = None,
    clip_norm: ClipNorm = None,
    norm_statistics: NormStatistics = None,
    secure_aggregation: SecureAggregation = False,
    min_clients: MinClients = None,
    round_timeout: RoundTimeout = None,
    device_wait: DeviceWait = None,
    max_concurrency: MaxConcurrency = None,
    evaluation_clients: EvaluationClients = None,
    detach: Annotated[bool, typer.Option("--detach", "-d", help="Start the run in the background.")] = False,
    cloud: Cloud = CloudName.LOCAL,
    data_dir: DataDir = None,
    as_json: Json = False,
) -> None:
    """Start a federated run and follow it.

    Ctrl-C stops following; the run continues. To train a task of your own with the latest changes, give its file as --task.
    """
    from edgetrain.sdk.strategies import find_own_strategy, upload_strategy
    from edgetrain.tasks.registry import name_of

    own = find_own_strategy(strategy)
    run_input = compose(
        input_file,
        {
            "task": None if task is None else name_of(task),
            "rounds": rounds,
            "clients_per_round" if devices is None else "cohort.lambda": clients_per_round,
            "cohort.device": devices,
            "strategy.name": None if own else strategy,
            "strategy.server_learning_rate": server_learning_rate,
            "strategy.weighting": weighting,
            "target": parse_target(target, task),
            "budget_dollars": budget,
            "base_version": base_version,
            **private_fields(epsilon, noise_multiplier, update_norm),
            "seed": seed,
            "run_id": run_id,
            "client.epochs": epochs,
            "client.batch_size": batch_size,
            "client.optimizer": optimizer,
            "client.learning_rate": learning_rate,
            "client.steps": steps,
            "client.proximal_mu": proximal_mu,
            "client.clip_norm": clip_norm,
            "norm_statistics": norm_statistics,
            "secure_aggregation": secure_aggregation or None,
            "min_clients": min_clients,
            "round_timeout_seconds": round_timeout,
            "device_wait_seconds": device_wait,
            "max_concurrency": max_concurrency,
            "evaluation_clients": evaluation_clients,
        },
        defaults={} if devices is None else {"cohort.lambda": CLIENTS},
    )
    from edgetrain.sdk.run_documents import StartedDocument
    from edgetrain.sdk.runs import count_clients
    from edgetrain.stores.starting import start_or_resume

    deployed = federation(cloud, data_dir, task or run_input["task"])
    if own is not None:
        upload_strategy(deployed.models, own, run_input)
    check_changes(deployed, task or run_input["task"], run_input)
    if devices is not None and clients_per_round is None and run_input["cohort"]["lambda"] == CLIENTS:
        run_input["cohort"]["lambda"] = min(CLIENTS, count_clients(deployed, run_input) or CLIENTS)
    started = start_or_resume(deployed, run_input)
    if not detach:
        follow_to_the_end(deployed, started, as_json=as_json)
        return
    if as_json:
        console.emit(StartedDocument(run_id=started.run_id, execution_arn=started.execution_arn))
    else:
        console.result(started.run_id)
        console.note(f"Follow it with `edgetrain runs follow {started.run_id}`.")
