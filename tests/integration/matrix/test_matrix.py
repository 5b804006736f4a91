"""Each combination of input, model, target, place and protection learns and serves the same answers,
or is refused with a remedy.
"""

import pytest

import edgetrain
from tests.helpers.matrix.choosing import assign_checks
from tests.helpers.matrix.owners import enrol_devices
from tests.helpers.matrix.refusals import find_refusal
from tests.helpers.matrix.trials import Trials


def pytest_generate_tests(metafunc):
    options = metafunc.config.option
    metafunc.parametrize(
        ("cell", "expected"), assign_checks(options.matrix_seed, is_whole=options.whole_matrix), ids=str
    )


@pytest.fixture(scope="module")
def trials(api, tmp_path_factory):
    folder = tmp_path_factory.mktemp("matrix")
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(folder)
        patch.setenv("EDGETRAIN_DATA_DIR", str(api.cloud.data_dir))
        operator = edgetrain.connect(progress=False)
        with enrol_devices(operator, folder) as devices:
            yield Trials(api, operator, devices)


def test_a_combination(trials, cell, expected):
    if expected == "learns":
        trials.train(cell)
    elif expected == "accepted":
        trials.plan(cell)
    else:
        message = trials.read_refusal(cell)
        # A remedy leads to another cell of the matrix. The whole matrix trains at least one such cell for each.
        for words in find_refusal(cell).remedies:
            assert words in message
