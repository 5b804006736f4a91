"""Data included in a task: assigned to their owners if these are known, and distributed otherwise."""

from edgetrain.datasets.builtin_data import own_data
from edgetrain.datasets.synthetic.roles import GeneratedRoles
from edgetrain.tasks.partition import Split
from edgetrain.tasks.registry import get_task


def test_each_client_of_shakespeare_is_a_role():
    data = own_data(get_task("shakespeare"), 3, seed=5)
    assert isinstance(data, GeneratedRoles)
    assert {key: data.description()[key] for key in ("roles", "seed")} == {"roles": 3, "seed": 5}


def test_other_tasks_and_an_alpha_use_a_dirichlet_split():
    assert own_data(get_task("digits"), seed=5) == Split(clients=20, alpha=0.3, seed=5)
    assert own_data(get_task("shakespeare"), alpha=1.0) == Split(clients=20, alpha=1.0, seed=0)
