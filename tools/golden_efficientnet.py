"""Write what timm's own EfficientNet-B0 computes for the photograph of a cat: `python -m tools.golden_efficientnet`.

It needs `pip install torch timm`, which Edgetrain does not.
`tests/integration/tasks/test_efficientnet.py` compares our network with it.
"""

from pathlib import Path
from typing import Any, Final, cast

import numpy as np
import torch
from safetensors.numpy import save_file

from edgetrain.inputs.images.resizing import example_of
from edgetrain.tasks.builtin.objects import golden_image
from edgetrain.tasks.pretrained.efficientnet import FIRST_POOLED_STAGE
from edgetrain.tasks.pretrained.hub import HubWeights
from edgetrain.tasks.pretrained.table import EFFICIENTNET

FILE: Final = Path(__file__).parents[1] / "tests" / "integration" / "tasks" / "efficientnet_by_timm.safetensors"


def main() -> None:
    import timm  # after Edgetrain, which turns off the telemetry of the hub's client

    weights = cast("HubWeights", EFFICIENTNET.weights)
    network = timm.create_model(f"hf_hub:{weights.repository}@{weights.revision}", pretrained=True).eval()
    averages: list[Any] = []
    for layer in (*(stage[-1].bn2 for stage in network.blocks[FIRST_POOLED_STAGE:]), network.bn2):
        layer.register_forward_hook(lambda _layer, _inputs, output: averages.append(output.mean((0, 2, 3)).numpy()))
    mean, deviation = (np.array(network.pretrained_cfg[key], np.float32) for key in ("mean", "std"))
    image = (example_of(golden_image(), (224, 224, 3))[0].astype(np.float32) / 255 - mean) / deviation
    with torch.no_grad():
        network(torch.from_numpy(image).permute(2, 0, 1)[None])
    save_file({f"pooled{number}": values for number, values in enumerate(averages)}, FILE)


if __name__ == "__main__":
    main()
