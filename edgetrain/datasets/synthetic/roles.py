"""Generate the roles of plays, for the task `shakespeare` without LEAF's files.

Each role is a client. No person wrote these lines, so the clients' ids begin with `generated`. LEAF is the
federated benchmark whose real data this replaces. An example is one character of a line, with those before it as input.
A *part* has one client's training examples, or its test examples.
"""

from collections.abc import Iterator, Mapping
from dataclasses import asdict
from importlib import metadata
from typing import Any, ClassVar, Final

from edgetrain.datasets.holdout.train_test_split import HoldOut
from edgetrain.datasets.sources import ClientPart, ClientSource
from edgetrain.errors import UsageError
from edgetrain.tasks.base import Task
from edgetrain.tasks.builtin.plays import lines_of_role
from edgetrain.tasks.builtin.shakespeare import Shakespeare, examples_of

#: The version of the generated data. Increase it with every change of the lines, so that they get a new description.
VERSION: Final = 1
MAX_ROLES: Final = 10_000


class GeneratedRoles(ClientSource):
    """`roles` generated roles. Each depends on the seed and its own number, not on how many there are.

    `hold_out` chooses each role's test lines. With a `share` of 0 there are none.
    Test examples come from whole lines, because neighbouring examples share characters.
    """

    kind: ClassVar[str] = "generated"

    def __init__(self, task: Task, roles: int, seed: int, hold_out: HoldOut) -> None:
        if (task.x.shape, task.characters) != (Shakespeare.x.shape, Shakespeare.characters):
            raise UsageError(f"task {task.name}: generated roles are only available for shakespeare")
        if not 1 <= roles <= MAX_ROLES:
            raise UsageError(f"cannot generate {roles} roles: expected 1 to {MAX_ROLES:,}")
        self._roles = roles
        self._seed = seed
        self._hold_out = hold_out

    def description(self) -> Mapping[str, Any]:
        """Return the seed, the number of roles, and the versions of everything that affects the lines."""
        return {
            "kind": self.kind,
            "generator": VERSION,
            "roles": self._roles,
            "seed": self._seed,
            "hold_out": asdict(self._hold_out),
            # Another version of NumPy may draw other numbers from the same seed.
            "drawn_by": {"numpy": metadata.version("numpy")},
        }

    def __len__(self) -> int:
        """Return the number of parts: a training and a test part for each role."""
        # Every role has several lines, so any share above 0 leaves it at least one line in each part.
        return 2 * self._roles if self._hold_out.share else self._roles

    def __iter__(self) -> Iterator[ClientPart]:
        """Yield the parts, role by role."""
        for number in range(self._roles):
            client = f"generated-{number:05d}"
            lines = lines_of_role(self._seed, number)
            held_out = self._hold_out.rows(client, len(lines)).tolist()
            # `held_out` marks the test lines. Likewise, `part` is False for the training part, and True for the test.
            parts = (False, True) if any(held_out) else (False,)
            for part in parts:
                spoken = [line for line, is_held_out in zip(lines, held_out, strict=True) if is_held_out is part]
                yield ClientPart(client, part, *examples_of(spoken))
