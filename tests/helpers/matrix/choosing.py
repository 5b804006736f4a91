"""Choose the cells that are trained: few, which together have every pair of values that can work, and every remedy."""

import random
from dataclasses import replace
from functools import cache
from itertools import combinations

from edgetrain.tasks.pretrained.table import BACKBONES
from tests.helpers.matrix.cells import PLACES, TARGETS, Cell, list_cells
from tests.helpers.matrix.refusals import find_refusal


def list_pairs(cell: Cell) -> set[tuple[str, str]]:
    return set(combinations((f"{cell.kind} {cell.model}", cell.target, cell.place, cell.protection), 2))


@cache
def choose_covering(seed: int) -> list[Cell]:
    """Return working cells with all pairs and remedies.

    Each next one adds the most that is missing, and the seed breaks ties.
    """
    missing = {cell: list_pairs(cell) for cell in list_cells() if find_refusal(cell) is None}
    for cell in list_cells():
        refusal = find_refusal(cell)
        for words, remedied in refusal.apply_remedies(cell).items() if refusal else ():
            if find_refusal(remedied) is None:
                missing.setdefault(remedied, list_pairs(remedied)).add((refusal.why, words))
    candidates = random.Random(seed).sample(list(missing), len(missing))
    chosen = []
    while any(missing.values()):
        best = max(candidates, key=lambda cell: len(missing[cell]))
        chosen.append(best)
        missing = {cell: pairs - missing[best] for cell, pairs in missing.items()}
    return chosen


def choose_sample(seed: int) -> list[Cell]:
    """Return a cell for each place, each with another kind of input and protection.

    Models that take long to build are left out.
    """
    rng = random.Random(seed)
    working = [cell for cell in list_cells() if find_refusal(cell) is None]
    light = [cell for cell in working if cell.kind != "boxes" and cell.model not in BACKBONES]
    while True:
        sample = [rng.choice([cell for cell in light if cell.place == place]) for place in PLACES]
        kinds, protections, targets = (
            {getattr(cell, axis) for cell in sample} for axis in ("kind", "protection", "target")
        )
        if len(kinds) == len(protections) == len(sample) and targets == set(TARGETS):
            return sample


def assign_checks(seed: int, *, is_whole: bool) -> list[tuple[Cell, str]]:
    """Return the cells to try, each with what is expected: that it `learns`, is `accepted`, or is `refused`.

    A sample has the refusals that need no further build. A simulation has no plan, so it is never only accepted.
    """
    trained = choose_covering(seed) if is_whole else choose_sample(seed)
    prepared = {replace(cell, protection="none") for cell in trained}
    checks = dict.fromkeys(trained, "learns")
    for cell in list_cells():
        if find_refusal(cell) is None:
            if is_whole and cell.place != "simulation":
                checks.setdefault(cell, "accepted")
        elif is_whole or replace(cell, protection="none") in prepared:
            checks[cell] = "refused"
    return sorted(checks.items(), key=lambda check: (check[0].place == "lambda", str(check[0])))
