"""What follows from a task's `input_kind`."""

import numpy as np
import pandas as pd
import pytest

from edgetrain.arguments.given import gather_arguments
from edgetrain.arguments.opening import task_and_data
from edgetrain.common.reporter import SILENT
from edgetrain.contracts import InputSpec, TensorSpec
from edgetrain.errors import ProgramInvalid, TaskInvalid, UsageError
from edgetrain.federated.protocol.features import find_reason_to_decline, list_program_features
from edgetrain.importing.encoding import derive_encoding
from edgetrain.inputs import Arrays, Images, Sound, Windows
from edgetrain.inputs.declarations import find_kind
from edgetrain.models.warm_start.carry import CannotCarry, plan_carry
from edgetrain.tasks.files.loading import task_of_file
from tests.helpers.fakes.predictors import spec_for
from tests.helpers.fakes.tasks import edited

LOG = Windows(channels=("a", "b"), rate=10, length=10, hop=10, label_at="mean")
TREES = """from edgetrain import Trees, TensorSpec, inputs, tables
labels, learner, x = ("a", "b"), Trees(), TensorSpec(name="x", shape=(1,))
"""


def declare(settings, **changes):
    return spec_for(settings.shape or (49, 10, 1), ("a", "b"), input_kind=settings.to_json() | changes)


def test_only_a_task_that_declares_nothing_is_guessed():
    own = spec_for((49, 10, 1), ("a", "b")).model_copy(update={"preprocessing": {"input": "the user's own entry"}})
    assert find_kind(own).name == "images"
    assert find_kind(declare(Arrays())).name == "arrays"


@pytest.mark.parametrize("changes", [{"kind": "video"}, {"stereo": True}])
def test_a_declaration_of_a_later_version_asks_for_an_upgrade(changes):
    with pytest.raises(ProgramInvalid, match="upgrade it"):
        find_kind(declare(Sound(), **changes))


def test_only_new_kinds_leave_out_earlier_clients():
    features = [list_program_features(declare(settings)) for settings in (Arrays(), Images(), Sound(), LOG)]
    assert [{*one} - {"task_format_2"} for one in features] == [set(), set(), {"input_audio"}, {"input_logs"}]
    assert not any(map(find_reason_to_decline, features))


@pytest.mark.parametrize(("change", "name"), [({"ahead": 1}, "forecasts"), ({"label_at": "end"}, "label_at_end")])
def test_later_settings_of_logs_are_features(change, name):
    features = list_program_features(declare(LOG.model_copy(update=change)))
    assert {*features} == {"task_format_2", "input_logs", name}
    assert find_reason_to_decline(features) is None


def test_data_stay_valid_if_a_task_declares_a_kind_without_settings():
    stored = derive_encoding(edited().changed(input_spec=InputSpec(kind=Arrays().to_json()))).model_dump()
    assert stored == derive_encoding(edited()).model_dump()
    assert stored.keys() == {"version", "labels", "x", "y"}


@pytest.mark.parametrize(
    ("lines", "refusal"),
    [
        ("input_kind = inputs.Sound", r"expected input_kind = Sound\(...\)"),
        ("input_kind = inputs.Sound()", r"has the shape \(1,\): expected Input.* \(16000,\)"),
        ("input_kind = inputs.Images()", r"expected Input\(\(height, width, 3\)\)"),
        ("input_kind, columns = inputs.Arrays(), tables.Columns(tables.Number('n'))", "only one of them"),
    ],
)
def test_a_declaration_has_to_fit_its_task(tmp_path, lines, refusal):
    (tmp_path / "mine.py").write_text(TREES + lines)
    with pytest.raises(TaskInvalid, match=refusal):
        task_of_file(tmp_path / "mine.py")


def test_a_base_version_needs_inputs_with_the_same_meaning():
    assert not plan_carry(declare(LOG), declare(LOG, hop=5)).changes
    assert not plan_carry(declare(Sound()), declare(Sound(copies=2))).changes
    for name, value in (("rate", 20), ("channels", ["b", "a"])):
        with pytest.raises(CannotCarry, match=f"its input has {name}="):
            plan_carry(declare(LOG), declare(LOG, **{name: value}))


def test_dataframes_are_cut_into_windows_and_so_is_their_test_set():
    task = edited(("a", "b"), x=TensorSpec(name="x", shape=LOG.shape), input_spec=InputSpec(kind=LOG.to_json()))
    log = pd.DataFrame({"b": 1, "a": np.arange(50), "label": "b"})
    given = gather_arguments(task=task, data={"anna": log[:30]}, test=log[30:], rate=10)
    with task_and_data(given, SILENT) as (_, source):
        assert {part.split: part.x[:, 0, 0].tolist() for part in source} == {"train": [0, 10, 20], "test": [30, 40]}
    arrays = gather_arguments(task=task, data=(np.zeros((4, 10, 2)), np.zeros(4)), window="1s")
    with pytest.raises(UsageError, match="--window cannot be combined with arrays"), task_and_data(arrays, SILENT):
        pass
