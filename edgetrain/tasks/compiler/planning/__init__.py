"""Convert a Keras model into a plan for the engine in C (`edgetrain.contracts.plans`).

Importing this package imports TensorFlow.

`walk.py` calls the model with symbolic tensors. `layers.py`, `recurrent.py` and `operations.py` add the steps for what
it meets to the `Builder`, `masks.py` follows masks of padding, and `fusing.py` joins neighbouring steps.
"""

from edgetrain.tasks.compiler.planning.builder import NoPlan
from edgetrain.tasks.compiler.planning.walk import plan_of

__all__ = ["NoPlan", "plan_of"]
