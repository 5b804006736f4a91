"""Check that a run has validation examples if it needs them, and say by which score it judges its rounds.

Two settings need them: `keep` `best` publishes the best round instead of the last, and `patience` also stops the run
once the score no longer improves. Without an imported validation set, half of the test set serves as one.

The package checks a run's input before it starts, and this module is its part about *validation examples*. `check_run`
in `run.py` calls it, and so does a simulation. `wanted` is the run's input, `index` describes the task's imported data,
and `spec` its program. The *score* is the task's metric by which models are compared.

The server must be able to measure each round's model itself. It cannot if the task has a *trainer*, the user's own
training code, which runs only on clients or in a simulation. A trainer that `reads_own_data` rules it out in a
simulation too.
"""

from typing import Final

from edgetrain.common.text.figures import counted
from edgetrain.contracts import DataIndex, RunInput, TaskSpec
from edgetrain.contracts.learners import LAST_ROUND_WITHOUT_TREE, LearnerSettings, LearnerSpec, Linear
from edgetrain.contracts.metrics import is_score
from edgetrain.errors import InvalidRunInput
from edgetrain.models.evaluation.score_notes import explain_one_sided, explain_score
from edgetrain.models.scoring.metric_words import name_metric

#: A smaller test set is not divided into halves.
MIN_DIVIDED_EXAMPLES: Final = 20
#: The reason in messages about such a trainer.
ONLY_CLIENTS_MEASURE: Final = "only clients measure this trainer's models, and they report only on their test sets"


def check_validation(wanted: RunInput, index: DataIndex, spec: TaskSpec, *, is_simulated: bool) -> None:
    """Raise `InvalidRunInput` if a run has to choose its best round or to judge its patience, and cannot."""
    # A run with `patience` has `keep` `best` too.
    if wanted.keep != "best":
        return
    is_measured_by_clients = spec.reads_own_data or (spec.trainer is not None and not is_simulated)
    check_task_for_patience(wanted, learner=spec.learner, is_measured_by_clients=is_measured_by_clients)
    if (lack := _explain_missing_validation(index, spec, is_simulated=is_simulated)) is None:
        return
    if wanted.patience is None:
        raise InvalidRunInput(f"keep is 'best', but there are no examples to choose a round on: {lack}. Expected last")
    raise InvalidRunInput(
        f"patience: there are no examples to judge the rounds on: {lack}. Expected a test set of at least "
        f"{MIN_DIVIDED_EXAMPLES} examples, or no patience"
    )


def check_task_for_patience(
    wanted: RunInput, *, learner: LearnerSettings | LearnerSpec | None, is_measured_by_clients: bool
) -> None:
    """Raise `InvalidRunInput` if a run has patience, and its task rules that out.

    This needs neither a program nor data, so a simulation can call it before it builds them.
    """
    if wanted.patience is None:
        return
    if learner is not None and learner.name == Linear.name:
        raise InvalidRunInput(
            "patience: expected none, because the learner linear ends by itself when it has its result"
        )
    if is_measured_by_clients:
        raise InvalidRunInput(f"patience: expected none, because {ONLY_CLIENTS_MEASURE}; a target can stop such a run")


def refuse_choice_for_own_models(wanted: RunInput) -> None:
    """Raise `InvalidRunInput` if a personalised run would publish another round than its last."""
    why = "clients keep their own models only of the last round"
    if wanted.patience is not None:
        raise InvalidRunInput(f"patience: expected none, because {why}; a target can stop such a run")
    if wanted.keep == "best":
        raise InvalidRunInput(f"keep is 'best': expected last, because {why}")


def describe_score(wanted: RunInput, spec: TaskSpec) -> list[str]:
    """Return notes for the start of a run about the metrics that will choose its round, promote it or stop it."""
    notes = []
    if (wanted.keep == "best" or wanted.promote) and (why := explain_score(spec.score, spec.metrics)) is not None:
        notes.append(why)
    if wanted.patience is not None:
        # A standalone model is a learner's own, such as a forest. Some of its first rounds add no tree.
        start = f", counted after round {LAST_ROUND_WITHOUT_TREE}" if spec.is_standalone else ""
        loss = "" if spec.score == "loss" else ", nor its loss"
        notes.append(
            f"The run stops once its {name_metric(spec.score)} on the validation examples has not improved for "
            f"{counted(wanted.patience, 'round')}{loss}{start}."
        )
    # A metric is not a score if a constant answer can make it perfect, as with recall.
    if wanted.target is not None and not is_score(wanted.target.metric, classes=len(spec.labels)):
        notes.append(
            "Warning: the target may stop the run at a useless model, "
            f"because {explain_one_sided(wanted.target.metric)}. "
            f"A target for {spec.score} is safer."
        )
    return notes


def _explain_missing_validation(index: DataIndex, spec: TaskSpec, *, is_simulated: bool) -> str | None:
    """Return why a run has neither validation examples nor a test set that it can divide; None if it has."""
    if spec.reads_own_data or (spec.trainer is not None and not is_simulated):
        return ONLY_CLIENTS_MEASURE
    if index.validation is not None or index.test_examples >= MIN_DIVIDED_EXAMPLES:
        return None
    if index.test_examples:
        return f"the test set has {index.test_examples} examples, and dividing it takes {MIN_DIVIDED_EXAMPLES}"
    return "no test set was imported, and the tests of sites and devices are only reported, and choose no round"
