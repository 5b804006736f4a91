"""The networks that `benchmarks.step` measures. Each file is also a task file: `edgetrain tasks build benchmarks/networks/resnet8.py`."""

from typing import Final

#: The networks with which the engine is tuned, and the aim for each: its time as a fraction of the faster peer's.
TUNED: Final = {"dropout_cnn": 0.35, "resnet8": 0.5, "keywords": 0.4, "mobilenet": 0.5, "transformer": 0.6}
#: Other networks of the same families. They show whether the engine's speed carries over.
NOT_TUNED: Final = dict.fromkeys(
    ("resnet20_gn", "resnet18", "vgg", "mobilenet_v3", "tc_resnet", "xception", "text_transformer", "vit"), 0.6
)
