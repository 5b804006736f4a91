"""Compute the matrices of Winograd's minimal filtering, with which convolutions need fewer multiplications.

In one dimension, a *tile* x of the input and a kernel w give the convolution's `tile + 1 - kernel` results as y = A^T
((G w) * (B x)), where * multiplies element by element. G transforms the kernel, B transforms the tile, and A^T
transforms their product back. The matrices follow from multiplying two polynomials by their values at some points and
at infinity, transposed (S. Winograd, "Arithmetic Complexity of Computations", 1980). They are computed in exact
fractions.

`build.py` writes them into the header `matrices.h`, which the engine's `tiles.c` includes. The compiler of training
programs uses them too (`tasks/compiler/lowering/winograd.py`).
"""

from collections.abc import Sequence
from fractions import Fraction
from math import log2
from typing import Final

Matrix = list[list[Fraction]]

#: The supported pairs of a kernel's side and a tile's side.
METHODS: Final = ((3, 6), (3, 8), (5, 8))
#: The points at which the polynomials are evaluated. They are small, so that their powers stay small. After 0, each
#: point is followed by its negative, because `tiles.c` computes both at once.
POINTS: Final = tuple(map(Fraction, ("0", "1/2", "-1/2", "1", "-1", "2", "-2")))


def minimal_filtering(kernel: int, tile: int) -> tuple[Matrix, Matrix, Matrix]:
    """Return A [tile, results], G [tile, kernel] and B [tile, tile], for a kernel and a tile with these sides."""
    # A tile needs as many points as it has numbers, and the last one is infinity. `results` is A, `filters` is G, and
    # `images` is B, the transpose of the matrix that interpolates a polynomial from its values.
    points = POINTS[: tile - 1]
    inverse = _inverse(_powers(points, tile))
    results = _powers(points, tile + 1 - kernel)
    filters = _powers(points, kernel)
    images = _turned(inverse)
    # Row i of G and row i of B only meet in a product, so a factor can move between them. Rounding errors are smallest
    # if both rows have the same size. The factor is a power of two, which adds no rounding itself.
    for i in range(tile):
        size = sum(map(abs, images[i])) / sum(map(abs, filters[i]))
        scale = Fraction(2) ** round(log2(size) / 2)
        filters[i] = [value * scale for value in filters[i]]
        images[i] = [value / scale for value in images[i]]
    return results, filters, images


def header() -> str:
    """Return the text of `matrices.h`: each matrix as a flat array of floats, row by row, named like `A_3_6`."""
    lines = ["/* Made by matrices.py. */"]
    for kernel, tile in METHODS:
        for name, matrix in zip("AGB", minimal_filtering(kernel, tile), strict=True):
            numbers = ", ".join(f"{float(value).hex()}f" for row in matrix for value in row)
            lines.append(f"static const float {name}_{kernel}_{tile}[] = {{{numbers}}};")
    return "\n".join(lines) + "\n"


def _powers(points: Sequence[Fraction], count: int) -> Matrix:
    """Return [points + 1, count], the matrix that evaluates a polynomial with `count` coefficients at the points.

    Each row has a point's powers from 0 on. The last row is for infinity, where only the highest coefficient counts.
    """
    return [[point**j for j in range(count)] for point in points] + [[Fraction(j == count - 1) for j in range(count)]]


def _turned(matrix: Matrix) -> Matrix:
    """Return the transpose."""
    return [list(column) for column in zip(*matrix, strict=True)]


def _inverse(matrix: Matrix) -> Matrix:
    """Invert a matrix by Gauss-Jordan elimination, with the identity matrix appended to its rows."""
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
