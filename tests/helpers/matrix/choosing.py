"""Choose the cells that are trained: few, which together have every pair of values that can work, and every remedy."""

import random
from functools import cache
from itertools import combinations

from tests.helpers.matrix.cells import Cell, list_cells
from tests.helpers.matrix.refusals import find_refusal


def list_pairs(cell: Cell) -> set[tuple[str, str]]:
    return set(combinations((f"{cell.kind} {cell.model}", cell.target, cell.place, cell.protection), 2))


@cache
def choose_covering(seed: int) -> list[Cell]:
    """Return working cells with all pairs and remedies. Each next one adds the most that is missing, and the seed breaks ties."""
    missing = {cell: list_pairs(cell) for cell in list_cells() if find_refusal(cell) is None}
    for cell in list_cells():
        refusal = find_refusal(cell)
        for words, remedied in refusal.apply_remedies(cell).items() if refusal else ():
            if remedied in missing:
                missing[remedied].add((refusal.why, words))
    candidates = random.Random(seed).sample(list(missing), len(missing))
    chosen = []
    while any(missing.values()):
        best = max(candidates, key=lambda cell: len(missing[cell]))
        chosen.append(best)
        missing = {cell: pairs - missing[best] for cell, pairs in missing.items()}
    return chosen
