"""Choose which of a task's two sets of defaults a run gets (ADR 71).

With local training, the usual way, each client trains for some epochs in a round. With `fedsgd`, each client takes one
step on all its examples, and the server's optimiser does the rest; that usually learns more if clients differ. Its
settings only work together, so a run gets all of them or none, with a note that says which.

`check_run` calls `choose_defaults`, and so do schedules for their estimates of cost. `wanted` is the run's input,
`spec` the task's description, and `index` that of its imported data. A *conflict* is a setting that rules `fedsgd` out.
A *drawback* only keeps it from being the default, and `--strategy fedmuon` overrides it.
"""

from math import sqrt
from typing import Final

from edgetrain.contracts import DataIndex, FedSgd, RunDefaults, RunInput, RunRecord, TaskSpec
from edgetrain.server.validation.run_options import FLAGS

#: With fewer rounds than this, one step in each is too little to train a new model.
MIN_ROUNDS: Final = 20
#: A round with fewer clients than this has a noisy gradient, unless they are all the clients. The server's learning
#: rate is then multiplied by the square root of their number divided by this.
LARGE_SAMPLE: Final = 50
#: The factor on the server's steps if a run continues a trained model.
CONTINUED: Final = 0.3


def choose_defaults(
    wanted: RunInput, spec: TaskSpec, index: DataIndex, base_run: RunRecord | None, *, has_site_budgets: bool
) -> tuple[RunDefaults | None, tuple[str, ...]]:
    """Return the task's defaults for a run, and the notes that say whether the run gets `fedsgd`.

    The defaults are None if the task has none. Their `fedsgd` is set only if the run uses it. There is at most one
    note, and none if the task has no `fedsgd`.

    `base_run` is the run that has trained the base version, if there is one. `has_site_budgets` says whether a site of
    this run has a privacy budget.
    """
    defaults = wanted.defaults_for(spec, index)
    if defaults is None or defaults.fedsgd is None:
        return defaults, ()
    # `cause` is the reason against `fedsgd`, in words for the note, or None as long as there is none.
    cause = "the privacy budget of a site" if has_site_budgets else _find_conflict(wanted)
    remedy = ""
    # `fedsgd` uses this strategy, so naming it asks for `fedsgd` in spite of its drawbacks.
    if cause is None and wanted.strategy.name != "fedmuon":
        cause = _find_drawback(wanted, defaults.fedsgd, base_run)
        remedy = " --strategy fedmuon selects it anyway."
    if cause is None:
        fedsgd = _scale_steps(defaults.fedsgd, wanted, len(index.clients))
        if spec.label_scale is not None:  # the program's gradients are those of standardised labels
            fedsgd = fedsgd.model_copy(update={"label_deviation": 1.0})
        return defaults.model_copy(update={"fedsgd": fedsgd}), (
            "The run uses the task's `fedsgd`: in each round, a client takes one step on all its examples.",
        )
    note = (
        f"Because of {cause}, the run uses the task's `client` settings, and not its `fedsgd`, "
        f"which usually learns more if clients differ.{remedy}"
    )
    # With `full_batch`, the user has chosen single steps on all examples already, and needs no advice.
    notes = () if wanted.client.full_batch else (note,)
    return defaults.model_copy(update={"fedsgd": None}), notes


def _find_conflict(wanted: RunInput) -> str | None:
    """Return the name of the first setting that `fedsgd` would override or give another meaning, or None."""
    if wanted.privacy is not None or wanted.example_privacy is not None:
        return "differential privacy"
    fields = [
        *(f"client.{name}" for name in wanted.client.model_dump(exclude_none=True)),
        *(f"strategy.{name}" for name in wanted.strategy.list_fedsgd_conflicts()),
        *(name for name in ("local_layers", "cohorts") if getattr(wanted, name)),
    ]
    # The field is named by its option on the command line, if it has one.
    return FLAGS.get(fields[0], fields[0]) if fields else None


def _find_drawback(wanted: RunInput, fedsgd: FedSgd, base_run: RunRecord | None) -> str | None:
    """Return the setting because of which a run gets `fedsgd` only on request, or None.

    One is training at sites or on devices: their rounds are slow, and a single gradient reveals more about their rows
    than a longer training does. The other is a run with too few rounds.
    """
    if wanted.devices:  # this number includes sites
        return "--sites" if wanted.sites else "--devices"
    # A base version that was trained by single steps continues that way, even for few rounds. Local epochs would undo
    # what it has learned.
    if base_run is not None and base_run.client.full_batch:
        return None
    least = min(MIN_ROUNDS, fedsgd.rounds)
    return f"--rounds below {least}" if "rounds" in wanted.model_fields_set and wanted.rounds < least else None


def _scale_steps(fedsgd: FedSgd, wanted: RunInput, clients: int) -> FedSgd:
    """Return the settings with the server's learning rate for this run on data with this many `clients`."""
    has_explicit_size = wanted.cohort is not None or "clients_per_round" in wanted.model_fields_set
    # `drawn` is the number of clients in a round. All sites take part in each round, but devices count as a sample.
    drawn = wanted.clients_per_round if has_explicit_size else fedsgd.clients_per_round
    has_all_clients = wanted.sites or (not wanted.devices and drawn >= clients)
    factor = 1.0 if has_all_clients else sqrt(min(1.0, drawn / LARGE_SAMPLE))
    if wanted.base_version is not None:
        factor = min(factor, CONTINUED)
    # The rate is rounded to three significant digits.
    return fedsgd.model_copy(update={"server_learning_rate": float(f"{factor * fedsgd.server_learning_rate:.3g}")})
