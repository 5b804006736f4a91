"""Fill a frozen model's template, and run the result."""

import numpy as np

from edgetrain.federated.templates import fill_template
from edgetrain.tasks.compiler import templates
from tests.helpers.models.networks import interpreter


def filled(template: templates.Template, spec, weights) -> bytes:
    return fill_template(template.body, spec.model_copy(update={"frozen": template.places}), weights)


def answers(program: bytes, x: np.ndarray) -> dict[str, np.ndarray]:
    """Return a frozen model's output for each example."""
    loaded = interpreter(program)
    loaded.allocate_tensors()
    messages = []
    for example in x:
        loaded.set_tensor(loaded.get_input_details()[0]["index"], example[None])
        loaded.invoke()
        messages.append(
            {output["name"]: loaded.get_tensor(output["index"])[0] for output in loaded.get_output_details()}
        )
    return {name: np.stack([outputs[name] for outputs in messages]) for name in messages[0]}
