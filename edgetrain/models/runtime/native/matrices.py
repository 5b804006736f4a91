"""The matrices of Winograd's minimal filtering, as used in C: y = A^T ((G w) * (B x)), for the sizes in `METHODS`.

They follow from multiplying polynomials at points and at infinity, transposed (S.
Winograd, "Arithmetic Complexity of Computations", 1980).
"""

from collections.abc import Sequence
from fractions import Fraction
from math import log2
from typing import Final

Matrix = list[list[Fraction]]

#: The size of a kernel, and that of its tiles.
METHODS: Final = ((3, 6), (3, 8), (5, 8))
#: Small numbers, whose powers stay small.
#: Each point is followed by its negative, because `tiles.c` computes both at once.
POINTS: Final = tuple(map(Fraction, ("0", "1/2", "-1/2", "1", "-1", "2", "-2")))


def minimal_filtering(kernel: int, tile: int) -> tuple[Matrix, Matrix, Matrix]:
    """Return A [tile, results], G [tile, kernel] and B [tile, tile]."""
    points = POINTS[: tile - 1]
    inverse = _inverse(_powers(points, tile))
    results = _powers(points, tile + 1 - kernel)
    filters = _powers(points, kernel)
    images = _turned(inverse)
    # Move a factor between rows of two matrices: rounding errors are smallest if both have the same size.
    for i in range(tile):
        size = sum(map(abs, images[i])) / sum(map(abs, filters[i]))
        scale = Fraction(2) ** round(log2(size) / 2)
        filters[i] = [value * scale for value in filters[i]]
        images[i] = [value / scale for value in images[i]]
    return results, filters, images


def header() -> str:
    """Return `matrices.h`."""
    lines = ["/* Made by matrices.py. */"]
    for kernel, tile in METHODS:
        for name, matrix in zip("AGB", minimal_filtering(kernel, tile), strict=True):
            numbers = ", ".join(f"{float(value).hex()}f" for row in matrix for value in row)
            lines.append(f"static const float {name}_{kernel}_{tile}[] = {{{numbers}}};")
    return "\n".join(lines) + "\n"


def _powers(points: Sequence[Fraction], count: int) -> Matrix:
    """Return the first powers of each point; at infinity only the highest one counts."""
    return [[point**j for j in range(count)] for point in points] + [[Fraction(j == count - 1) for j in range(count)]]


def _turned(matrix: Matrix) -> Matrix:
    return [list(column) for column in zip(*matrix, strict=True)]


def _inverse(matrix: Matrix) -> Matrix:
    """Invert a matrix by elimination."""
    size = len(matrix)
    rows = [[*row, *(Fraction(i == j) for j in range(size))] for i, row in enumerate(matrix)]
    for column in range(size):
        pivot = next(i for i in range(column, size) if rows[i][column])
        rows[column], rows[pivot] = rows[pivot], rows[column]
        rows[column] = [value / rows[column][column] for value in rows[column]]
        for i in range(size):
            if i != column:
                factor = rows[i][column]
                rows[i] = [a - factor * b for a, b in zip(rows[i], rows[column], strict=True)]
    return [row[size:] for row in rows]
