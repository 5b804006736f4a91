"""Files with users' strategies."""

MOMENTUM = """
from __future__ import annotations
from dataclasses import dataclass
import numpy as np

@dataclass(frozen=True)
class Momentum:
    server_learning_rate: float = 1.0
    fading: float = 0.9

    def init(self, params: np.ndarray) -> dict[str, np.ndarray]:
        return {"m": np.zeros(params.shape)}

    def apply(self, params, state, sums):
        m = self.fading * state["m"] + sums.mean()
        return (params + self.server_learning_rate * m).astype(np.float32), {"m": m}
"""
BODY = MOMENTUM.partition("    def apply")[0]
STATELESS = BODY.replace('{"m": np.zeros(params.shape)}', "{}")
RETURNS = "    def apply(self, params, state, sums):\n        return "
WITHOUT_RATE = STATELESS.replace("    server_learning_rate: float = 1.0\n", "") + RETURNS + "params, state"
