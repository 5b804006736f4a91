"""Write what Transformers' own DINOv2-small computes for the photograph of a cat: `python -m tools.golden_dinov2`.

It needs `pip install torch transformers`, which Edgetrain does not.
`tests/integration/tasks/test_dinov2.py` compares our network with it.
"""

from pathlib import Path
from typing import Any, Final

import numpy as np
import torch
from safetensors.numpy import save_file

from edgetrain.inputs.images.resizing import example_of
from edgetrain.tasks.builtin.objects import golden_image
from edgetrain.tasks.pretrained.table import DINOV2

FILE: Final = Path(__file__).parents[1] / "tests" / "integration" / "tasks" / "dinov2_by_transformers.safetensors"


def main() -> None:
    import transformers  # after Edgetrain, which turns off the telemetry of the hub's client
    from transformers.image_utils import IMAGENET_DEFAULT_MEAN, IMAGENET_DEFAULT_STD

    weights: Any = DINOV2.weights
    network = transformers.Dinov2Model.from_pretrained(weights.repository, revision=weights.revision).eval()
    image = (example_of(golden_image(), (112, 168, 3))[0] / 255 - IMAGENET_DEFAULT_MEAN) / IMAGENET_DEFAULT_STD
    with torch.no_grad():
        states = network(torch.from_numpy(image).float().permute(2, 0, 1)[None], output_hidden_states=True)
        tokens = torch.cat(states.hidden_states[3::3])
        maps = torch.nn.functional.layer_norm(tokens[:, 1:], [384], eps=network.config.layer_norm_eps)
        tokens = network.layernorm(tokens)
    pooled = torch.cat([tokens[:, 0], tokens[:, 1:].mean(1)])
    arrays = {"patches": maps.reshape(4, 8, 12, -1)[:, ::5, 1::5], "pooled": pooled}
    save_file({name: np.ascontiguousarray(values.numpy(), np.float16) for name, values in arrays.items()}, FILE)


if __name__ == "__main__":
    main()
