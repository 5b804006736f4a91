"""Find the pairs of images that show one view: frames of a clip, or a photograph and its altered copies (ADR 61).

Only the brightness of the thumbnails in `images/copies.py` is compared. Each image is paired with its nearest
neighbours in any of eight *orientations*, the flips and quarter turns. The *misfit* of a pair is the fraction of one
image's detail that the other cannot explain, with any contrast, and after a small shift, zoom or rotation.
"""

from collections.abc import Iterator
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.inputs.images.copies import SIDE

#: Images are compared with all others in blocks of at most this many, so the time is proportional to their number.
BLOCK: Final = 512
#: The number of different divisions into blocks. Each may part a pair that another keeps.
DIVISIONS: Final = 6
#: The search for neighbours uses this many of the lowest frequencies in each direction.
COARSE: Final = 6
#: The ranks of the neighbours that an image is paired with. The later ones reach beyond its nearly equal frames.
RANKS: Final = (0, 1, 3, 8)
#: Pairs whose coarse patterns correlate less are not examined.
MIN_CORRELATION: Final = 0.78
#: An image's *crowd* is its neighbour of this rank, or of a lower one among few images. A pair's *lead* says how many
#: times closer it is than that. An image is *distinct* if its crowd is far away, which a handwritten digit's is not.
CROWD: Final = 24
MIN_DISTINCTION: Final = 0.25
#: The least lead and the largest misfit of a pair: for a distinct image, and for one that is rich in detail.
DISTINCT: Final = (4.5, 0.5)
RICH: Final = (12, 0.12)
#: The same for a distinct image's pairs that are likely, but not sure.
LIKELY: Final = (2.8, 0.7)
#: Shapes on a plain background are often alike by chance, so they need this lead. The background is plain if this
#: fraction of the image is about as dark as its darkest pixel, or as bright as its brightest.
PLAIN_LEAD: Final = 15
MIN_PLAIN: Final = 0.25
#: Rich images with at most this misfit need no lead, because their crowd may be the frames of a still camera.
SAME_MISFIT: Final = 0.03
#: An image is rich in detail if its edges cover this fraction of it, and its pattern has this many frequencies.
MIN_COVER: Final = 0.15
MIN_FREQUENCIES: Final = 4
#: An image whose brightness has a smaller standard deviation is flat, in levels of 255.
MIN_DEVIATION: Final = 4
AT_ONCE: Final = 128

_PLACES: Final = (np.arange(SIDE, dtype=np.float32) + 0.5) / SIDE
#: The cosine transform [COARSE, SIDE].
_COSINES: Final = np.cos(np.pi * np.arange(COARSE, dtype=np.float32)[:, None] * _PLACES)
_FREQUENCIES: Final = np.hypot(*np.indices((COARSE, COARSE), np.float32))
_SIGNS: Final = (-1) ** np.arange(COARSE, dtype=np.float32)


def pair_similar(thumbnails: Array, classes: Array) -> tuple[Array, Array]:
    """Return the positions [pairs, 2] of the thumbnails [n, SIDE, SIDE] that show one view, and which pairs are sure.

    A flipped or turned image must be of the same class, because its orientation may be what the classes differ in.
    """
    rows = np.flatnonzero(thumbnails.std(axis=(1, 2), dtype=np.float32) >= MIN_DEVIATION)
    if len(rows) < 2:
        return np.empty((0, 2), np.int64), np.empty(0, np.bool_)
    images = thumbnails[rows].astype(np.float32)
    # Weighting by frequency keeps a common background or lighting from outweighing the content.
    patterns = _COSINES @ images @ _COSINES.T * _FREQUENCIES
    patterns /= np.sqrt(np.square(patterns).sum(axis=(1, 2), keepdims=True)) + 1e-6
    found = [_find_neighbours(patterns, classes[rows], block) for block in _divide(patterns)]
    pairs, turns, distances, crowds = map(np.concatenate, zip(*found, strict=True))
    is_rich = _is_rich(images, patterns)[pairs].all(axis=1)
    leads = crowds / np.maximum(distances, 1e-6)
    is_distinct = (crowds >= MIN_DISTINCTION) & (~_has_plain_background(images)[pairs[:, 0]] | (leads >= PLAIN_LEAD))
    sure = np.select(
        [is_distinct & (leads >= DISTINCT[0]), is_rich & (leads >= RICH[0]), is_rich],
        [DISTINCT[1], RICH[1], SAME_MISFIT],
    )
    likely = np.where(is_distinct & (leads >= LIKELY[0]), LIKELY[1], sure)
    # Each pair is measured once, with the largest misfit that either of its images allows.
    wanted = np.argsort(-sure - likely, kind="stable")[: np.count_nonzero(likely)]
    wanted = wanted[np.unique(np.sort(pairs[wanted]) @ [len(rows), 1], return_index=True)[1]]
    misfits = np.ones(len(pairs))
    for turn in np.unique(turns[wanted]).tolist():
        turned = wanted[turns[wanted] == turn]
        for some in np.array_split(turned, len(turned) // AT_ONCE + 1):
            misfits[some] = _measure_misfit(images[pairs[some, 0]], _orient(images[pairs[some, 1]], turn))
    fits = misfits <= likely
    return rows[pairs[fits]], (misfits <= sure)[fits]


def _measure_misfit(first: Array, second: Array) -> Array:
    """Return the misfit of each pair of thumbnails [pairs, SIDE, SIDE], from 0 to 1."""
    first, second = (one / one.std(axis=(1, 2), keepdims=True) for one in (first, second))
    down, right = np.gradient((first + second) / 2, axis=(1, 2))
    # To first order, an affine warp adds a combination of these six images (the method of Lucas and Kanade).
    warps = [slope * place for slope in (down, right) for place in (1, _PLACES - 0.5, _PLACES[:, None] - 0.5)]
    details = _extract_detail(np.stack([first, second, *warps], axis=1))
    products = (details @ details.swapaxes(1, 2)).astype(np.float64) + 1e-6 * np.eye(details.shape[1])
    # The first entry of the inverse is 1 over the squared error of regressing the first image on the others.
    return np.asarray(1 / (np.linalg.inv(products)[:, 0, 0] * products[:, 0, 0]))


def _extract_detail(images: Array) -> Array:
    """Return how far each inner pixel is from its four neighbours, as a flat list for each image."""
    around = images[..., :-2, 1:-1] + images[..., 2:, 1:-1] + images[..., 1:-1, :-2] + images[..., 1:-1, 2:]
    return np.asarray(4 * images[..., 1:-1, 1:-1] - around).reshape(*images.shape[:-2], -1)


def _is_rich(images: Array, patterns: Array) -> Array:
    """Return which images have so much detail that no other photograph fits them, unlike a digit or stripes."""
    energies = np.square(_extract_detail(images))
    # Both are effective numbers: k equal values among zeros give k.
    edges = np.square(energies.sum(axis=1)) / (np.square(energies).sum(axis=1) + 1e-6)
    frequencies = 1 / (np.square(np.square(patterns)).sum(axis=(1, 2)) + 1e-6)
    return np.asarray((edges >= MIN_COVER * energies.shape[1]) & (frequencies >= MIN_FREQUENCIES))


def _has_plain_background(images: Array) -> Array:
    """Return which images are shapes on black or white, or on another extreme of their brightness."""
    low = images.min(axis=(1, 2), keepdims=True)
    high = images.max(axis=(1, 2), keepdims=True)
    margin = (high - low) / 16
    shares = [(images <= low + margin).mean(axis=(1, 2)), (images >= high - margin).mean(axis=(1, 2))]
    return np.asarray(np.maximum(*shares) >= MIN_PLAIN)


def _orient(images: Array, turn: int) -> Array:
    """Return images in one of the orientations. Its three bits flip the rows, flip the columns, and swap both."""
    flipped = images[:, :: -1 if turn & 1 else 1, :: -1 if turn & 2 else 1]
    return flipped.swapaxes(1, 2) if turn & 4 else flipped


def _orient_patterns(patterns: Array, turn: int) -> Array:
    """Return the flat patterns of the images that `_orient` gives. A flip negates the odd frequencies."""
    flipped = patterns * (_SIGNS[:, None] if turn & 1 else 1) * (_SIGNS if turn & 2 else 1)
    return (flipped.swapaxes(1, 2) if turn & 4 else flipped).reshape(len(patterns), -1)


def _divide(patterns: Array) -> Iterator[Array]:
    """Yield blocks of similar images, by halving them along random directions that ignore their orientation."""
    sizes = np.abs(patterns)
    features = (sizes + sizes.swapaxes(1, 2)).reshape(len(patterns), -1)
    rng = np.random.default_rng(0)
    pending = [np.arange(len(patterns))] * (DIVISIONS if len(patterns) > BLOCK else 1)
    while pending:
        rows = pending.pop()
        if len(rows) <= BLOCK:
            yield rows
        else:
            one, other = features[rng.choice(rows, 2, replace=False)]
            pending += np.array_split(rows[np.argsort(features[rows] @ (one - other), kind="stable")], 2)


def _find_neighbours(patterns: Array, classes: Array, rows: Array) -> tuple[Array, ...]:
    """Return the close pairs among these rows, with the orientation, the distance, and the crowd's distance."""
    oriented = np.stack([_orient_patterns(patterns[rows], turn) for turn in range(8)])
    closeness = oriented[0] @ oriented[1].T
    for turned in oriented[2:]:
        np.maximum(closeness, oriented[0] @ turned.T, out=closeness)
    is_same_class = classes[rows, None] == classes[rows]
    closeness = np.maximum(closeness * is_same_class, oriented[0] @ oriented[0].T)
    np.fill_diagonal(closeness, 0)
    active = np.flatnonzero(closeness.max(axis=1) >= MIN_CORRELATION)
    closeness = closeness[active]
    crowd = np.sort(closeness)[:, -min(CROWD, 2 + len(rows) // 10)]
    found = []
    for rank in range(RANKS[-1] + 1):
        nearest = closeness.argmax(axis=1)
        best = closeness[np.arange(len(active)), nearest]
        closeness[np.arange(len(active)), nearest] = 0
        if rank not in RANKS:
            continue
        turns = (oriented[0, active] * oriented[:, nearest]).sum(axis=2).argmax(axis=0) * is_same_class[active, nearest]
        kept = best >= MIN_CORRELATION
        found.append((rows[np.stack([active, nearest], axis=1)[kept]], turns[kept], 1 - best[kept], 1 - crowd[kept]))
    return tuple(map(np.concatenate, zip(*found, strict=True)))
