"""Data that come with a task, split over clients."""

from edgetrain.datasets.holdout.train_test_split import HoldOut
from edgetrain.datasets.sources import ClientSource
from edgetrain.datasets.synthetic.roles import GeneratedRoles
from edgetrain.tasks.base import Task
from edgetrain.tasks.builtin.shakespeare import Shakespeare
from edgetrain.tasks.partition import ALPHA, CLIENTS, Split


def own_data(task: Task, clients: int | None = None, alpha: float | None = None, seed: int = 0) -> Split | ClientSource:
    """Return the default division of a task's own data among clients.

    Without `alpha`, the task `shakespeare` gets one role for each client. All other cases get a Dirichlet split.
    """
    count = CLIENTS if clients is None else clients
    if isinstance(task, Shakespeare) and alpha is None:
        return GeneratedRoles(task, count, seed, HoldOut(seed=seed))
    return Split(clients=count, alpha=ALPHA if alpha is None else alpha, seed=seed)
