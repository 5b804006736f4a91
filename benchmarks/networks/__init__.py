"""The networks that `benchmarks.speed.step` measures.

Each file is also a task file: `edgetrain tasks build benchmarks/networks/resnet8.py`.
"""

from typing import Final

#: Filters, filters, units: the network in `leaf.py`, in three sizes.
SIZES: Final = {"118k": (16, 32, 64), "1.7M": (32, 64, 512), "6.6M": (32, 64, 2048)}
GROUPS: Final = {
    # The engine is tuned with these.
    "tuned": ("dropout_cnn", "resnet8", "keywords", "mobilenet", "transformer"),
    "others": ("resnet20_gn", "resnet18", "vgg", "mobilenet_v3", "tc_resnet", "xception", "text_transformer", "vit"),
    "recurrent": ("gru", "long_lstm", "lstm"),
}
FILES: Final = tuple(name for group in GROUPS.values() for name in group)
#: In the order of the tables.
NAMES: Final = (*SIZES, *FILES)
#: Steps in a client's turn: fewer for networks whose turn would take seconds.
STEPS: Final = dict.fromkeys(NAMES, 10) | {"resnet18": 2, "xception": 5, "vit": 5, "long_lstm": 5, "lstm": 4}
#: The network on which the client settings are compared with plain SGD.
DENSE: Final = "mnist_2nn"
