"""The advice after "Next:" and in verdicts, and the tests that follow it."""

import re
import shlex
from typing import Final

from tests.helpers.messages import list_messages

#: Where verdicts, their caveats and comparisons are worded.
VERDICTS: Final = (
    "models/evaluation/",
    "contracts/datasets.py",
    "server/validation/new_tests.py",
    "server/comparison/",
)
IN_CLOUD: Final = "integration/cli/test_advice.py::"
#: A test below `tests/` -> the advice of `list_advice` that it follows with success.
FOLLOWED: Final = {
    f"{IN_CLOUD}test_each_next_step_from_an_import_to_an_updated_task": (
        "data.py: federate --task {}",
        "evaluations.py: --base-version",
        "tasks.py: {}",
    ),
    "unit/simulation/test_going_back.py::test_a_network_whose_loss_rises_goes_back": ("verdicts.py: --keep last",),
    f"{IN_CLOUD}test_what_verdicts_advise_for_a_network": (
        "tasks.py: data import --task {}",
        "hold_out.py: federate --task {} --evaluation-clients {}",
        "verdicts.py: --learning-rate",
        "verdicts.py: --{}",
    ),
    f"{IN_CLOUD}test_what_verdicts_advise_for_a_private_model": (
        "verdicts.py: --bounds",
        "verdicts.py: --server-learning-rate",
    ),
    f"{IN_CLOUD}test_what_verdicts_advise_for_versions": (
        "assessments.py: --ahead",
        "assessments.py: --ahead 1h",
        "assessments.py: evaluate",
        "comparison.py: evaluate",
        "datasets.py: --test-clients 0.2",
        "decision.py: models promote {} --version {}",
        "on_test_set.py: evaluate --data",
        "new_tests.py: evaluate --data",
    ),
    "unit/cli/test_promote.py::test_a_script_promotes_a_worse_version_only_with_force": (
        "decision.py: models promote {} --version {} --force",
    ),
    "unit/server/rounds/test_known_tests.py::test_without_enough_new_examples_there_is_no_figure": (
        "new_tests.py: --base-version",
    ),
    "integration/cli/test_thresholds.py::test_from_the_table_to_a_live_version_with_another_threshold": (
        "choose_thresholds.py: models promote {} --version {}",
        "kept_thresholds.py: models choose-thresholds",
        "probabilities.py: --threshold",
        "probabilities.py: --{}",
        "probabilities.py: evaluate",
        "probabilities.py: models choose-thresholds",
        "threshold_changes.py: --version",
        "threshold_changes.py: models choose-thresholds {}",
        "verdicts.py: evaluate --data",
    ),
    "integration/devices/test_from_a_sample.py::test_four_commands_and_two_on_each_device_lead_to_answers": (
        "tasks.py: devices enrol {} --count N --task {}",
        "tasks.py: sites invite NAME --task {} --server",
        "devices.py: federate --task {}",
        "run_result.py: models rollout {} {}",
        "device.py: device run --task TASK --train DIR --input DIR{}",
    ),
    "integration/devices/test_left_out_examples.py::test_the_interval_has_the_score_on_untouched_rows_before_and_after_the_advice": (  # noqa: E501
        "omissions.py: --max-device-examples",
        "omissions.py: tasks update {} --categories COLUMN=A,B",
        "omissions.py: tasks update {} --classes A,B",
    ),
    "integration/api/test_exported_models.py::test_a_trainers_versions_are_served_once_their_export_is_attached": (
        "onnx_checks.py: evaluate FILE.py --data DIR",
    ),
    "unit/cli/test_saved_simulations.py::test_a_command_fits_on_a_screen_and_its_next_commands_work": (
        "simulate.py: {}",
        "simulate.py: predict {} NEW_DATA",
    ),
    "unit/cli/test_saved_simulations.py::test_a_trainers_next_command_measures_it": (
        "simulate.py: evaluate {} --data NEW_DATA",
    ),
    "walkthroughs/test_photographs.py::test_the_strongest_detector_passes_every_entrance": (
        "detectors.py: --min-score",
        "detectors.py: --model {}",
        "detectors.py: --{}",
        "stronger_model.py: --model {}",
    ),
}


def list_advice() -> list[str]:
    """Return the advice that has to be followed, after the name of its file, with {} for inserted values."""
    steps: list[str] = []
    remedies: set[str] = set()
    for message in list_messages():
        file = message.file.removeprefix("edgetrain/")
        if message.is_description:
            continue
        name = file.rpartition("/")[2]
        if step := re.search(r"\bNext(?:,[^:`]*)?: (.*)", message.text):
            commands = re.findall(r"`(?:edgetrain )?([^`]+)`", step[1]) or [step[1]]
            steps += [f"{name}: {command}" for command in commands]
        elif file.startswith(VERDICTS):
            pieces = re.findall(r"(?<=`edgetrain )[^`]+|(?<=`)--[^`]+|--[a-z-]+", message.text)
            remedies |= {f"{name}: {piece}" for piece in pieces}
    return sorted([*steps, *remedies])


def read_next(printed: str, **values: str) -> list[str]:
    """Return the words of the first command after "Next", with these values for its placeholders."""
    command = re.findall(r"\bNext[:,][^`]*`edgetrain ([^`]+)`", printed)[-1]
    return [values.get(word, word) for word in shlex.split(command)]
