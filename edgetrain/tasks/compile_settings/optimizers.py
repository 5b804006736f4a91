"""Translate a Keras optimiser into the settings of clients.

A user may choose the optimiser with `model.compile`. Clients train without Keras, and have only the optimisers in
`NAMES`, with the settings in `FIELDS`. `settings.py` calls `client_settings`, which refuses any other optimiser or
setting, so that none is silently ignored.
"""

from collections.abc import Collection
from typing import Any, Final

from keras import optimizers

from edgetrain.contracts import OPTIMIZERS, OptimizerName
from edgetrain.errors import TaskInvalid
from edgetrain.tasks.keras_internals import excludes_from_decay, given_rate

#: Keras's class -> the clients' name for it. A subclass is not accepted.
NAMES: Final[dict[type, OptimizerName]] = {
    optimizers.SGD: "sgd",
    optimizers.Adam: "adam",
    optimizers.AdamW: "adamw",
    optimizers.RMSprop: "rmsprop",
}
#: Keras's name of a setting -> the field of `ClientSettings`.
FIELDS: Final = {
    **{name: name for name in ("learning_rate", "momentum", "nesterov", "weight_decay", "beta_1", "beta_2")},
    "rho": "beta_2",
    "epsilon": "optimizer_epsilon",
    "global_clipnorm": "clip_norm",
}
#: Settings that may have any value, because they have no effect by themselves. The last two need `use_ema`, which is
#: refused.
IDLE: Final = ("name", "ema_momentum", "ema_overwrite_frequency")
# Settings that clients lack -> what the refusal suggests instead.
INSTEAD: Final = {
    "clipnorm": "global_clipnorm",
    "clipvalue": "global_clipnorm",
    "gradient_accumulation_steps": "a larger batch_size",
}
#: Keras keeps the learning rate as float32. Rounding it to this many digits gives back the number that was typed.
DIGITS: Final = 6


def client_settings(optimizer: Any, stated: Collection[str]) -> dict[str, Any]:
    """Return the fields of `ClientSettings` with which a client takes the same steps as a Keras optimiser.

    `stated` names the fields that the task sets itself, and that override the optimiser's. A schedule of the learning
    rate cannot be translated, so it is accepted only if `learning_rate` is among them.

    Raises:
        TaskInvalid: clients lack the optimiser, or one of its settings.
    """
    name = NAMES.get(type(optimizer))
    compiled = f"the model is compiled with the optimizer {type(optimizer).__name__}"
    if name is None:
        raise TaskInvalid(
            f"{compiled}, which clients do not have: expected {', '.join(kind.__name__ for kind in NAMES)}"
        )
    if excludes_from_decay(optimizer):
        raise TaskInvalid(
            f"{compiled} and exclude_from_weight_decay, which clients do not have: "
            "expected one weight_decay for all weights"
        )
    config = optimizer.get_config()
    defaults = type(optimizer)().get_config()
    settings: dict[str, Any] = {"optimizer": name}
    for key, value in config.items():
        # A setting that clients lack is harmless as long as it has Keras's default.
        if key not in (*FIELDS, *IDLE) and value != defaults[key]:
            raise TaskInvalid(
                f"{compiled} and {key}={value!r}, which clients do not have: "
                f"expected {INSTEAD.get(key, f'{key}={defaults[key]!r}')}"
            )
        # A value that equals the clients' default for this optimiser is left out.
        if key in FIELDS and value is not None and value != OPTIMIZERS[name].get(FIELDS[key]):
            settings[FIELDS[key]] = value
    # The rate is always in `settings`, because `OPTIMIZERS` has no default for it.
    rate = settings.pop("learning_rate")
    if callable(given_rate(optimizer)):  # a schedule or a function
        if "learning_rate" not in stated:
            raise TaskInvalid(
                f"{compiled} and a schedule as learning_rate, but clients begin anew in each round: "
                "expected a number, and the run's field client.schedule"
            )
    else:
        settings["learning_rate"] = float(f"{rate:.{DIGITS}g}")
    # Without momentum, Nesterov's variant has no effect.
    if "momentum" not in settings:
        settings.pop("nesterov", None)
    return settings
