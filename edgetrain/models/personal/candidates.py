"""The candidates for a client's personal model, as mixtures of a few models that have the same tensors.

Averaging weights is cheap, so a few trained models give many candidates, between the shared model and one that fits
only the client. `contest.py` chooses among them.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

import numpy as np

from edgetrain.common.array_types import Float64
from edgetrain.federated.auxiliary_tensors import Tensors

#: The mixtures [9, 3] for models whose last, linear step is fitted again to a client's examples (`refitting.py`). The
#: columns are the shares of three models: the shared one, the shared one plus a correction that was fitted to its
#: errors, and one that was fitted to the client's labels alone.
REFITTED_SHARES: Final = np.array(
    [[(1 - own) * (1 - corrected), (1 - own) * corrected, own] for own in (0, 0.25, 0.5, 0.75) for corrected in (0, 1)]
    + [[0, 0, 1]]
)


@dataclass(frozen=True)
class Candidates:
    """Some models, and the mixtures of them that compete.

    Attributes:
        models: the weights of each. The first answers as the shared model does.
        shares: [candidates, models]: each row has the proportions of one mixture. The first row is only the first
            model.
        difference: for refitted models, by how many standard errors the correction lowers the shared model's errors.
            It is about 0 or less at a client that is like the others (`refitting.measure_difference`).
    """

    models: Sequence[Tensors]
    shares: Float64
    difference: float | None = None

    def mix(self, shares: Float64) -> Tensors:
        """Return the mean of the models, weighted by one row of `shares`.

        A tensor that is the same object in all of them is kept as it is, so rounding cannot change it.
        """
        mixed = dict(self.models[0])
        for name, first in self.models[0].items():
            if any(model[name] is not first for model in self.models):
                parts = (share * model[name] for share, model in zip(shares, self.models, strict=True))
                mixed[name] = np.asarray(sum(parts), first.dtype)
        return mixed
