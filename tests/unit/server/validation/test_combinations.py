"""Each row of the table of combinations refuses a run, and the manual has the table."""

import pytest

from edgetrain.contracts import ClientHalf, ClientSettings, InputSpec, TaskSpec
from edgetrain.contracts.learners import LearnerSpec, Trees
from edgetrain.contracts.trainers import TrainerSpec
from edgetrain.errors import EdgetrainError
from edgetrain.federated.learners.registry import add_learner
from edgetrain.server.validation.combinations import check_combinations
from edgetrain.server.validation.conflicts import CONFLICTS
from edgetrain.server.validation.features import Draft
from edgetrain.server.validation.inputs import parse_input
from edgetrain.server.validation.unused import notes_on_unused
from tests.helpers.fakes.programs import SPEC
from tools import combinations, pages

NOISE = {"noise_multiplier": 2, "clip_norm": 1}
PRIVATE = {"privacy": NOISE}
EXAMPLES = {"example_privacy": NOISE}
MASKS = {"secure_aggregation": True}
SITES = {"sites": ["north", "south"]}
DEVICES = {"cohort": {"device": 3}}
LIMIT = {"max_update_norm": 1}
MOMENTS = {"client": {"shared_moments": True}}
MEDIAN = {"strategy": {"name": "median"}}
TARGET = {"target": {"metric": "loss", "value": 1}}
NORM = {"statistics": ("bias",)}
TRAINER = {"trainer": TrainerSpec(file="mine.py", code="0" * 64)}
AUXILIARY = {"strategy": ClientHalf.model_construct(name="scaffold", further=("control",), trainings=1)}
TREES = {"learner": add_learner(SPEC, Trees()).learner}
SCALING = {"example_privacy": {**NOISE, "scaling_rounds": 2}}
TWICE = {"strategy": ClientHalf.model_construct(name="ditto", further=(), trainings=2)}


def draft(fields: dict, *, task: dict | None = None, client: dict | None = None, place: str = "deployment") -> Draft:
    spec: TaskSpec = SPEC.model_copy(update=task)
    return Draft(
        parse_input({"task": "toy", **fields}, stored=True), place, spec, ClientSettings().model_copy(update=client)
    )


#: A run for each conflict, in the table's order, and words of its refusal.
CASES = [
    *(
        (draft(fields, task=TREES), f"{name} does not apply")
        for name, fields in {
            "(--epsilon)": {"privacy": {"epsilon": 8}},
            "(--example-noise-multiplier)": EXAMPLES,
            "(--strategy)": MEDIAN,
            "client.shared_moments": MOMENTS,
            "(--local-layers)": {"local_layers": ["bias"]},
            "(--norm-statistics)": {"norm_statistics": "local"},
            "(--update-format)": {"update_format": "int8"},
            "(--max-abs-delta)": {"max_abs_delta": 4},
            "(--max-update-norm)": LIMIT,
            "(--initial-seed)": {"initial_seed": 0},
        }.items()
    ),
    (
        draft({"base_version": 1}, task={"learner": LearnerSpec(name="linear", sums=1, max_term=1, rounds=1)}),
        "(--base-version) does not apply",
    ),
    *(
        (
            draft(
                fields,
                task={"learner": LearnerSpec(name="regression", sums=1, max_term=1, rounds=1, is_standalone=True)},
            ),
            words,
        )
        for fields, words in [
            ({"base_version": 1}, "it is fitted to this run's rows alone"),
            ({"patience": 2}, "(--patience) does not apply"),
            ({"keep": "best"}, "(--keep) does not apply"),
            ({"target": {"metric": "accuracy", "value": 0.5}}, "target.metric does not apply"),
            ({"personal": True}, "one table of coefficients"),
        ]
    ),
    (draft({"personal": True}, task=TRAINER), "--personal is for Keras models and trees"),
    (draft(DEVICES, place="simulation"), "cannot take part in a simulation"),
    (draft({"promote": True}, place="simulation"), "promote: expected none in a simulation"),
    (draft({"promote": True}), "have no model.tflite to serve"),
    (draft({**SITES, "clients_per_round": 3}), "sites and clients_per_round"),
    (draft({**SITES, **DEVICES}), "cohort: expected none with sites"),
    (draft({**SITES, "device_goal": 1}), "device_goal: expected none with sites"),
    (draft({**SITES, "min_devices": 1}), "min_devices: expected none with sites"),
    (draft({**SITES, "privacy": {**NOISE, "device_rounds": 1}}), "device_rounds: expected none with sites"),
    (draft({"initial_seed": 0, "base_version": 1}), "initial_seed and base_version"),
    (draft({**PRIVATE, "patience": 2}), "patience: expected none with privacy"),
    (draft({**EXAMPLES, "patience": 2}), "patience: expected none with example_privacy"),
    (draft({"patience": 2, "keep": "last"}), "expected best, or nothing, with patience"),
    (draft({**PRIVATE, "keep": "best"}), "with privacy, whose epsilon would not cover the choice"),
    (draft({**EXAMPLES, "keep": "best"}), "with example_privacy, whose epsilon would not cover the choice"),
    (draft({"rounds": 0, "base_version": 1}, place="simulation"), "expected 1 or more in a simulation"),
    (draft({**PRIVATE, "strategy": {"weighting": "examples"}}), "expected uniform, or nothing, in a run with privacy"),
    (draft({**PRIVATE, "norm_statistics": "average"}), "expected local, or nothing"),
    (draft({**PRIVATE, "cohorts": []}), "whose clients are drawn"),
    (draft({**PRIVATE, "evaluation_clients": 1}), "no noise hides what it measures"),
    (draft({**PRIVATE, **MEDIAN}), "strategy.name is 'median'"),
    (draft({**PRIVATE, **EXAMPLES}), "privacy and example_privacy"),
    (draft({"privacy": {**NOISE, "where": "client"}, **LIMIT}), "where clients add noise"),
    (draft({**MASKS, "privacy": {**NOISE, "clip_norm": "adaptive"}}), "which updates were clipped"),
    (draft({**MASKS, **MEDIAN}), "has to read each client's update"),
    (draft({**MASKS, **PRIVATE}, task=NORM), "one of them for task 'toy'"),
    (draft({"update_format": "int8", **MASKS}), "have their own format"),
    (draft({"update_format": "int8", **PRIVATE}), "rounding can make"),
    (draft(EXAMPLES, task=TRAINER), "whose steps Edgetrain cannot clip"),
    (draft(PRIVATE, task=TRAINER | NORM), "whose bias Edgetrain cannot compute"),
    (draft({}, task=TRAINER), "expected only devices"),
    (draft({**DEVICES, "evaluation_clients": 1}, task=TRAINER), "evaluation_clients is set"),
    (draft({**DEVICES, **TARGET, "device_metrics": False}, task=TRAINER), "target is set"),
    (draft({"device_metrics": True}), "only in a run with devices"),
    (draft({**DEVICES, **PRIVATE, "device_metrics": True}), "or nothing, with privacy, whose epsilon"),
    (draft({**DEVICES, **EXAMPLES, "device_metrics": True}), "with example_privacy, whose epsilon"),
    (draft({**EXAMPLES, "client": {"batch_size": 4}}), "client.batch_size: expected none"),
    (draft({**EXAMPLES, "client": {"shuffle": False}}), "client.shuffle: expected none"),
    (draft(EXAMPLES, client={"full_batch": True}), "client.full_batch is true"),
    (draft(EXAMPLES, client=TWICE), "ditto trains 2 times"),
    (draft(EXAMPLES, task={"input_spec": InputSpec(kind={"kind": "audio", "copies": 1})}), "and copies=0"),
    (draft(EXAMPLES, task=NORM), "bias is computed from whole batches"),
    (draft(EXAMPLES, task={"class_weight": "balanced"}), "one label changes the weights"),
    (draft({"strategy": {"name": "scaffold", "population": 20, "weighting": "examples"}}), "that miss a round"),
    (draft({"local_layers": ["bias"]}, client=TWICE), "local_layers: expected none with ditto"),
    (draft({**SCALING, **MEDIAN}), "(scaling_rounds) is not possible with median"),
    (draft({**SCALING, **LIMIT}), "(scaling_rounds) is not possible with max_update_norm"),
    (draft(SCALING, client=AUXILIARY), "(scaling_rounds) is not possible with scaffold"),
    (draft({**SCALING, **MOMENTS}), "(scaling_rounds) is not possible with client.shared_moments"),
    (draft({**MOMENTS, **PRIVATE}), "or nothing, in a run with privacy, whose clipping"),
    (draft({**MOMENTS, **MEDIAN}), "or nothing, with median"),
    (draft({**MOMENTS, **LIMIT}), "or nothing, with max_update_norm"),
    (draft({**MOMENTS, **MASKS}), "too few digits"),
    (draft({**MOMENTS, "norm_statistics": "local"}), "clients send no statistics"),
    (draft(MOMENTS, client=TWICE), "or nothing, with ditto"),
    (draft(PRIVATE, client=AUXILIARY), "scaffold sends auxiliary tensors, which is not possible in a run with privacy"),
    (draft(MEDIAN, client=AUXILIARY), "not possible with median"),
    (draft(LIMIT, client=AUXILIARY), "not possible with max_update_norm"),
]


@pytest.mark.parametrize(("conflict", "case"), list(zip(CONFLICTS, CASES, strict=True)), ids=[w for _, w in CASES])
def test_each_conflict_refuses_its_run(conflict, case) -> None:
    run, words = case
    assert conflict.first.is_in(run)
    assert conflict.second.is_in(run)
    with pytest.raises(EdgetrainError) as refused:
        check_combinations(run)
    assert words in str(refused.value)


def test_the_page_has_the_current_table() -> None:
    assert pages.standing(combinations.PAGE, "combinations") == combinations.table(), "run: make generate"


OF_DEVICES = {"device_wait_seconds": 60, "max_device_examples": 5, "over_select": 2}
OF_FUNCTIONS = {"round_timeout_seconds": 30, "max_concurrency": 2, "rounds_per_execution": 5}


@pytest.mark.parametrize(
    ("fields", "place", "named"),
    [
        (OF_DEVICES | OF_FUNCTIONS, "simulation", [*OF_DEVICES, *OF_FUNCTIONS]),
        (OF_DEVICES | OF_FUNCTIONS, "deployment", [*OF_DEVICES]),
        (OF_DEVICES | DEVICES, "deployment", []),
        (OF_DEVICES | SITES, "deployment", ["over_select"]),
        (SITES, "deployment", []),
        ({"clients_per_round": 5000}, "simulation", []),
        (parse_input({"task": "toy"}).model_dump(mode="json"), "simulation", []),
    ],
)
def test_a_setting_without_an_effect_is_named(fields: dict, place: str, named: list[str]) -> None:
    assert [note.split()[0] for note in notes_on_unused(draft(fields, place=place))] == named


def test_the_manual_lists_the_settings_without_an_effect() -> None:
    assert combinations.unused_table() in combinations.PAGE.read_text(encoding="utf-8")
