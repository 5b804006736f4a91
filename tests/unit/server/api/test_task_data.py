"""The description of a task's data, and who gets it."""

import numpy as np
import pytest

from edgetrain import limits
from edgetrain.contracts import Encoding
from edgetrain.importing.encoding import select_client_counts
from edgetrain.server.state.current_task import read_index, replace_index
from tests.helpers.api.console import Console
from tests.helpers.fakes.programs import SPEC

PATH = "/plans/options?data=toy"


def test_pages_have_all_clients_with_their_classes_as_far_as_counted(monkeypatch):
    monkeypatch.setattr(limits, "CLIENTS_PAGE", 6)
    monkeypatch.setattr(limits, "MAX_CLIENT_LABEL_COUNTS", 19)
    console = Console()
    index = read_index(console.stores.data, "toy")
    sizes = sorted(((one.client, one.num_examples) for one in index.clients), key=lambda one: -one[1])
    earlier = console.ask("GET", PATH).json["data"]["counts"]
    assert (earlier["classes"], earlier["clients"][0]["class_count"], earlier["largest"]) == ([], None, sizes[0][1])
    changes = {
        "encoding": Encoding(version=1, labels=("rare", "usual"), x=SPEC.x, y=SPEC.y),
        "examples_per_label": (0, earlier["examples"]),
        "labels_by_client": select_client_counts({name: np.array([0, size]) for name, size in sizes}),
    }
    replace_index(console.stores.data, index.model_copy(update=changes))
    first = console.ask("GET", PATH).json["data"]["counts"]
    second = console.ask("GET", f"{PATH}&next={first['next']}").json["data"]["counts"]
    clients = first["clients"] + second["clients"]
    assert (first["classes"], second["next"]) == (["usual", "rare"], None)
    assert [(one["client"], one["examples"]) for one in clients] == sizes
    assert [one["by_class"] for one in clients] == [*([size, 0] for _, size in sizes[:9]), []]
    replace_index(console.stores.data, index)
    console.world.start(example_privacy={"noise_multiplier": 3})
    replace_index(console.stores.data, index.model_copy(update=changes))
    data = console.ask("GET", PATH).json["data"]
    assert (data["is_private"], data["counts"]["by_class"], data["counts"]["largest"]) == (True, [], sizes[0][1])
    assert not any(one["by_class"] or one["class_count"] for one in data["counts"]["clients"])


@pytest.mark.parametrize(("groups", "error"), [("[]", "not_an_admin"), ("[admins]", "not_an_operator")])
def test_only_operators_get_it(groups, error):
    assert Console().ask("GET", PATH, claims={"cognito:groups": groups, "scope": "edgetrain/detect"}).error == error


def test_private_data_have_no_counts_and_a_task_without_import_has_no_data():
    console = Console()
    console.world.start(privacy={"noise_multiplier": 2, "clip_norm": 1})
    console.world.reserve()
    data = console.ask("GET", PATH).json["data"]
    assert (data["is_private"], data["counts"]) == (True, None)
    assert "data" not in console.ask("GET", "/plans/options?data=other").json
    assert console.ask("GET", "/plans/options?next=one").status == 400
