"""`edgetrain simulate`: run a federation on this machine, without a cloud."""

from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import typer

from edgetrain.cli import console
from edgetrain.cli.data_options import DataOptions, with_data_options
from edgetrain.cli.following import closing_words, line_of
from edgetrain.cli.options import Json, TaskOption
from edgetrain.cli.run_options import (
    BatchSize,
    ClientsPerRound,
    Epochs,
    Epsilon,
    InputFile,
    LearningRate,
    NoiseMultiplier,
    NormStatistics,
    Rounds,
    SecureAggregation,
    Strategy,
    TargetMetric,
    UpdateNorm,
    private_fields,
)
from edgetrain.cli.typed_input import compose, parse_target

if TYPE_CHECKING:
    from edgetrain.sdk.run_documents import RoundDocument


@with_data_options
def simulate(
    *,
    task: TaskOption,
    model: Annotated[str | None, typer.Option(help="The task's model to train.", show_default="the first")] = None,
    rounds: Rounds = None,
    clients_per_round: ClientsPerRound = None,
    options: DataOptions,
    strategy: Strategy = None,
    target: TargetMetric = None,
    epochs: Epochs = None,
    batch_size: BatchSize = None,
    learning_rate: LearningRate = None,
    norm_statistics: NormStatistics = None,
    secure_aggregation: SecureAggregation = False,
    epsilon: Epsilon = None,
    noise_multiplier: NoiseMultiplier = None,
    update_norm: UpdateNorm = None,
    seed: Annotated[int, typer.Option(min=0, help="Seed for selecting clients and splitting the data.")] = 0,
    input_file: InputFile = None,
    out: Annotated[
        Path | None,
        typer.Option(
            metavar="DIR",
            help="Folder for all records, updates and models, and a report (default: nothing is kept).",
            show_default=False,
        ),
    ] = None,
    as_json: Json = False,
) -> None:
    """Simulate a federated run on this machine, without a cloud. Gives the same model as a deployed run."""
    from edgetrain.cli.proposals import task_for
    from edgetrain.datasets.sources import ClientSource
    from edgetrain.sdk.simulation.simulate import simulate as play
    from edgetrain.sdk.strategies import find_own_strategy

    own = find_own_strategy(strategy)
    with task_for(task, options) as chosen:
        run_input: dict[str, Any] = compose(
            input_file,
            {
                "task": chosen.name,
                "rounds": rounds,
                "clients_per_round": clients_per_round,
                "strategy.name": None if own else strategy,
                "target": parse_target(target, task),
                "client.epochs": epochs,
                "client.batch_size": batch_size,
                "client.learning_rate": learning_rate,
                "norm_statistics": norm_statistics,
                "secure_aggregation": secure_aggregation or None,
                **private_fields(epsilon, noise_multiplier, update_norm),
                "seed": seed,
            },
        )
        data = options.data(chosen, seed)
        if own is not None:
            run_input["strategy"] = {**run_input.get("strategy", {}), "name": strategy}
        total = run_input.get("rounds")
        del run_input["task"], run_input["seed"]

        def show(round_: "RoundDocument") -> None:
            if round_.round == 1 and isinstance(data, ClientSource):  # its notes are complete after the import
                for note in data.notes:
                    console.note(note)
            if not as_json:
                console.result(line_of(round_, total))

        played = play(
            chosen,
            model=model,
            data=data,
            seed=seed,
            folder=out,
            say=console.note,
            on_round=show,
            **run_input,
        )
    if out is not None:
        (out / "report.html").write_text(played.report)
        console.note(f"Report: {out / 'report.html'}")
    if as_json:
        console.emit(played.run)
    else:
        console.result(closing_words(played.run))
