"""The names that stored files depend on."""

from importlib.util import find_spec

import pytest

from edgetrain.federated.strategies.custom import INTERFACES


def test_the_names_in_approved_strategies_stay():
    assert {f"edgetrain.federated.strategies.{name}" for name in ("base", "client", "rule")} <= INTERFACES
    assert all(map(find_spec, INTERFACES))


@pytest.mark.tensorflow
def test_the_names_in_stored_tasks_job_archives_and_keras_files_stay():
    import keras

    from edgetrain.tasks.base import Task
    from edgetrain.tasks.keras_internals import layers_within
    from edgetrain.tasks.sound import AnswerSilence, MuteSilence

    assert all(map(callable, (Task, layers_within, AnswerSilence, MuteSilence)))
    assert keras.saving.get_registered_object("edgetrain>MuteSilence") is MuteSilence
    assert keras.saving.get_registered_object("edgetrain>AnswerSilence") is AnswerSilence
