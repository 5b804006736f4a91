"""Move each number of the model by one step, in the direction of the clients' mean changes, older ones fading."""

from dataclasses import dataclass

import numpy as np


@dataclass(frozen=True)
class Signs:
    server_learning_rate: float = 0.01
    fading: float = 0.5

    def init(self, params):
        return {"m": np.zeros(params.shape)}

    def apply(self, params, state, sums):
        m = self.fading * state["m"] + sums.mean()
        step = self.server_learning_rate * np.sign(m)
        return (params + step).astype(np.float32), {"m": m}
