"""Choose the settings with which a baseline's single owner trains: one client, or the owner of all data.

A *baseline* is a model with which a simulated run is compared: that of one client *alone*, or one on the *pooled*
examples of all clients. A `Recipe` has a run input, client settings and a number of rounds. With `is_local`, it needs
no server, which is the case unless the strategy has a server optimiser.

*Tables* here are tasks like the generated networks for tables (`has_table_defaults`), whose own client settings also
train well without a server. The argument `rounds` is the run's number of rounds, and its *cohort* is the number of
clients in each.
"""

from dataclasses import replace
from math import ceil
from typing import Final

from edgetrain.contracts import DataIndex, RunInput, RunRecord, Schedule, TaskSpec
from edgetrain.server.validation.client_settings import merged_settings
from edgetrain.simulation.baselines.training import Recipe

#: Pooled tables train for ROUNDS rounds of one epoch, or of up to MAX_EPOCHS epochs with about ROUND_EXAMPLES
#: examples together.
ROUNDS: Final = 30
MAX_EPOCHS: Final = 4
ROUND_EXAMPLES: Final = 40_000


def choose_alone(run: RunRecord, spec: TaskSpec, rounds: int) -> Recipe:
    """Return how one client trains.

    For tables it does not depend on the run's options, so poor ones do not lower the baseline.
    """
    recipe = _follow_run(run, spec, rounds)
    if spec.has_table_defaults:
        recipe = Recipe(recipe.input, spec.client, ROUNDS, is_local=True)
    # `stops_early` lets a learner (boosted trees, or a solved layer) on few examples skip rounds that hardly help.
    return replace(recipe, stops_early=True)


def list_pooled(run: RunRecord, spec: TaskSpec, rounds: int, examples: int) -> list[Recipe]:
    """Return the recipes for this many pooled examples, among which validation examples choose."""
    of_run = _follow_run(run, spec, rounds)
    cohort = run.input.clients_per_round
    if spec.has_table_defaults:
        # The candidates are one epoch in each round, and several epochs if the examples are few. If the run takes
        # full-batch steps with a server optimiser, its own recipe is a candidate too. The recipe with the most epochs
        # has to be last, because a caller takes it by that position.
        lengths = sorted({1, min(MAX_EPOCHS, ceil(ROUND_EXAMPLES / examples))})
        settings = (
            spec.client.changed({"epochs": epochs, "schedule": Schedule(name="cosine", final=0)}) for epochs in lengths
        )
        recipes = [Recipe(of_run.input, one, ROUNDS, is_local=True) for one in settings]
        if of_run.client.full_batch and not of_run.is_local:
            recipes.insert(0, of_run)
        return recipes
    # If the run fixes the steps of a client, the pooled model takes those of a whole cohort in each round, so that it
    # sees at least as many examples as the run.
    if of_run.client.steps is not None:
        return [
            Recipe(
                of_run.input,
                of_run.client.model_copy(update={"steps": of_run.client.steps * cohort}),
                rounds,
                of_run.is_local,
            )
        ]
    if (
        spec.learner is None
        and of_run.is_local
        and not of_run.client.full_batch
        and of_run.client.batch_size < examples
    ):
        # A pooled round uses all clients' examples, and a round of the run only those of its cohort. So that share of
        # the rounds is enough, but at least `ROUNDS` are trained if the run had as many.
        rounds = max(min(rounds, ROUNDS), ceil(rounds * cohort / (run.clients or cohort)))
    return [Recipe(of_run.input, of_run.client, rounds, of_run.is_local)]


def _follow_run(run: RunRecord, spec: TaskSpec, rounds: int) -> Recipe:
    """Return the run's settings without privacy, and without those that keep clients together."""
    run_input = run.input
    if run.has_dp_sgd:  # those settings are made for noise, so the task's usual ones take their place
        usual = RunInput(task=run.task, seed=run_input.seed, max_abs_delta=run_input.max_abs_delta)
        run_input = usual.fitted_to(None, usual.defaults_for(spec, DataIndex.without_data(run.task)))
        rounds = run_input.rounds
    plain = RunInput(
        task=run.task,
        rounds=rounds,
        strategy=run_input.strategy,
        seed=run_input.seed,
        max_abs_delta=run_input.max_abs_delta,
    )
    # `proximal_mu` pulls a client towards the shared model, which a single owner does not have.
    client = merged_settings(run_input, spec.client).changed({"proximal_mu": 0.0})
    return Recipe(plain, client, rounds, is_local=not run_input.strategy.has_server_optimizer)
