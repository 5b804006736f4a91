"""Valid inputs for a first run or central training, for messages and the state machines' descriptions."""

from typing import Any, Final

from edgetrain.contracts.base import Contract

#: The task whose data `edgetrain setup` imports.
SAMPLE_TASK: Final = "digits"


def sample_input(kind: type[Contract]) -> dict[str, Any]:
    """Return an input for a short run or central training on the sample data."""
    length = "rounds" if "rounds" in kind.model_fields else "epochs"
    return {"task": SAMPLE_TASK, length: 3}
