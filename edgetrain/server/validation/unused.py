"""List the settings that have no effect in some runs. `make generate` writes this table into the manual.

A `Draft` is what is known of a new run: at least its `input`. A `Feature` is a property that a run may have, with a
`name` for sentences and the test `is_in`. `SIMULATION` is the feature of being simulated. `FLAGS` has the command-line
option of each field that has one.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from edgetrain.common.text.option_words import as_flag, get_words
from edgetrain.contracts import RunInput
from edgetrain.server.validation.features import SIMULATION, Draft, Feature
from edgetrain.server.validation.run_options import FLAGS


@dataclass(frozen=True)
class Unused:
    """A field of the input that has no effect in a run with a feature.

    It is accepted, so that one input serves several kinds of runs. `why` completes the sentence "`field` has no effect
    in `within`, because ...".
    """

    field: str
    within: Feature
    why: str


# The input's `devices` counts sites, too. So a run that has `sites`, or no `devices`, has no real devices.
_ONLY_FUNCTIONS: Final = Feature("a run without devices or sites", lambda run: not run.input.devices)
UNUSED: Final = (
    Unused("device_wait_seconds", _ONLY_FUNCTIONS, "a round waits only for them"),
    Unused("max_device_examples", _ONLY_FUNCTIONS, "it limits only their updates; max_examples limits all"),
    Unused(
        "over_select",
        Feature("a run without devices", lambda run: run.input.sites or not run.input.devices),
        "only devices and browsers get spare tickets",
    ),
    Unused("round_timeout_seconds", SIMULATION, "a simulated round waits for all its clients"),
    Unused("max_concurrency", SIMULATION, "clients train in processes, which `cores` limits"),
    Unused("rounds_per_execution", SIMULATION, "no state machine runs its rounds"),
)


def notes_on_unused(run: Draft) -> Iterator[str]:
    """Yield a sentence for each field that has no effect in this run.

    A field counts only if it differs from its default. Being present is not enough: a stored input has most fields.
    """
    # This field's default is computed, because it grows with the number of clients that each function trains.
    defaults = {"round_timeout_seconds": run.input.default_deadline}
    for unused in UNUSED:
        field = unused.field
        default = defaults.get(field, RunInput.model_fields[field].default)
        if unused.within.is_in(run) and getattr(run.input, field) != default:
            # A Python program has passed the field itself, and needs no option.
            name = f"{field} ({FLAGS[field]})" if field in FLAGS and get_words() is as_flag else field
            yield f"{name} has no effect in {unused.within.name}, because {unused.why}."
