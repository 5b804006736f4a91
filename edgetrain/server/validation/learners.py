"""Checks for a task with a *learner*: boosted trees or a solved linear layer, which need no gradient descent.

A learner's clients send integer sums over their examples (ADR 74). So its run must not have more examples than those
sums can hold, nor more rounds than the learner can use. Central training does not run learners at all.

`run.py` and `resuming.py` call the checks before a run starts or resumes. An argument `learner` is None for a task
without one, which passes. `wanted` is the run's input, and `index` lists the imported clients with their numbers of
examples.
"""

from heapq import nlargest

from edgetrain.common.text.option_words import option
from edgetrain.contracts import DataIndex, RunInput, TaskSpec
from edgetrain.contracts.learners import LearnerSettings, LearnerSpec, Trees, describe_way_to_network
from edgetrain.errors import InvalidRunInput
from edgetrain.inputs.declarations import is_forecast


def advise_network(spec: TaskSpec) -> str:
    """Return advice for a user who wants differential privacy for a task with a learner, whose sums take no noise.

    It is the end of an error's message. A forecast has no such alternative, trees (`is_standalone`) need a new task
    with a network, and a linear layer can be trained by DP-SGD instead.
    """
    # The name is cut, so that it stays within the 64 characters of an id.
    name = f"{spec.task[:50]}_private"
    if is_forecast(spec):
        return (
            "train without noise, which forecasts do not offer; "
            f"{option('secure_aggregation')} hides each client's sums"
        )
    if spec.is_standalone:
        command = f"`edgetrain tasks new {name} --sample FILE --label-column NAME --public`"
        return (
            f"train a network: {command} writes one from a few public or made-up rows, and a run with "
            f"`--task {name}.py --example-epsilon 3` and without --model trains it (docs/privacy.md#public-values)"
        )
    return (
        f"protect single examples with `{option('example_epsilon', 3)}`, which trains the layer by DP-SGD. "
        "To protect whole clients, remove `learner` from the task's file, "
        f"or for logs and sound generate another task with `--task {name} --model small`"
    )


def check_learner_rounds(learner: LearnerSpec | None, rounds: int) -> None:
    """Raise `InvalidRunInput` if further rounds would add nothing."""
    if learner is not None and learner.max_rounds is not None and rounds > learner.max_rounds:
        raise InvalidRunInput(
            f"rounds is {rounds}: expected at most {learner.max_rounds}, after which the learner {learner.name} has "
            f"its result; leave out {option('rounds')}, and start a new run for new data"
        )


def check_room_in_sums(learner: LearnerSpec | None, wanted: RunInput, index: DataIndex) -> None:
    """Raise `InvalidRunInput` if a client has too many examples for an update, or a round's total could overflow.

    The run's `max_examples` limits one client, and the learner's limits a whole round. An evaluation has no rounds, and
    so no sums.
    """
    if learner is None or wanted.is_evaluation:
        return
    # The worst case is a round that draws the largest clients. `functions` is the number of imported clients in it.
    largest = nlargest(wanted.functions, index.clients, key=lambda client: client.num_examples)
    if largest and largest[0].num_examples > wanted.max_examples:
        raise InvalidRunInput(
            f"client {largest[0].client} has {largest[0].num_examples:,} examples: "
            f"expected at most {wanted.max_examples:,} (max_examples); divide them among more clients, "
            f"which gives the learner {learner.name} the same model"
        )
    # This also counts each device with the most examples that it may use.
    if (most := wanted.count_most_examples(largest)) > learner.max_examples:
        option = "--max-device-examples" if wanted.devices else "--clients-per-round"
        raise InvalidRunInput(
            f"a round may have {most:,} examples: expected at most {learner.max_examples:,}, "
            f"for which the sums of the learner {learner.name} have room; give a smaller {option}"
        )


def refuse_central_training(task: str, learner: LearnerSettings | LearnerSpec | None) -> None:
    """Raise `InvalidRunInput` if the task has a learner."""
    if learner is not None:
        other = f"; {describe_way_to_network(task)}" if learner.name == Trees.name else ""
        raise InvalidRunInput(
            f"task {task!r} has the learner {learner.name}, which central training does not run: "
            f"`edgetrain federate --task {task}` gives the model of all its data together{other}"
        )
