"""Check that a task's own trainer takes the run's settings and suits its strategy.

A *trainer* is a user's Python file with a `train` function, which gets only the settings that it has parameters for
(`trainer.takes`). Any other setting would be ignored silently, so it is refused. This module does not import NumPy.
"""

from collections.abc import Sequence

from edgetrain.contracts import ClientSettings, RunInput, TaskSpec
from edgetrain.contracts.trainers import TrainerSpec, unread
from edgetrain.errors import InvalidRunInput


def check_trainer_settings(run_input: RunInput, spec: TaskSpec) -> None:
    """Check that each client setting in a new run's input has its effect, if the task has a trainer.

    Raises:
        InvalidRunInput: one would not; the message has the remedy.
    """
    if spec.trainer is None:
        return
    # `tunable` holds the trainer's own settings, and is not itself a parameter of `train`.
    for setting, value in run_input.client.model_dump(exclude_none=True, exclude={"tunable"}).items():
        # Asking for SGD is fine if the trainer's file states that it takes such steps anyway.
        has_effect = spec.trainer.uses_sgd and (setting, value) == ("optimizer", "sgd")
        # With DP-SGD, these two determine the steps that the trainer gets in its parameter `dp_sgd`.
        has_effect |= run_input.example_privacy is not None and setting in ("epochs", "steps")
        # `unread` returns a sentence that begins with the setting's name if no parameter of `train` receives it.
        if not has_effect and (reason := unread(spec.trainer.takes, setting)) is not None:
            raise InvalidRunInput(f"client.{reason}")


def check_corrections(strategy: str, client: ClientSettings, trainer: TrainerSpec) -> None:
    """Raise `InvalidRunInput` if a strategy changes gradients, and the trainer cannot.

    A strategy's *client side* is the part of it that runs at each client. Whether that of a user's own strategy changes
    gradients shows only when it runs, so it is not checked here. `strategy` is the name for the message.
    """
    client_side = client.strategy
    # A trainer that `counts` loads its data itself, so their number is known only after training. `code` is set if the
    # strategy's client side is a user's.
    if trainer.counts and client_side is not None and client_side.code is not None:
        raise InvalidRunInput(
            f"strategy {strategy} has a client side, whose work.examples is not known before the ClientApp of "
            f"{trainer.file} has trained: expected a strategy without one"
        )
    # SCAFFOLD adds a correction to each gradient, and Ditto and `proximal_mu` add a pull towards the global model.
    corrects = client_side is not None and (
        client_side.name == "scaffold" or (client_side.name == "ditto" and client_side.settings["pull"] > 0)
    )
    if (corrects and "correct" not in trainer.takes) or (client.proximal_mu and unread(trainer.takes, "proximal_mu")):
        raise InvalidRunInput(
            f"strategy {strategy} changes each gradient: give train in {trainer.file} the parameter `correct`, "
            "and call it before each step (docs/own_trainer.md)"
        )


def check_optimizer(strategy: str, optimizers: Sequence[str], trainer: TrainerSpec) -> None:
    """Raise `InvalidRunInput` unless the trainer is known to use one of the optimisers that a strategy relies on."""
    if "sgd" not in optimizers:
        raise InvalidRunInput(
            f"{strategy} needs the optimizer {optimizers[0]} of a Keras task: expected another strategy"
        )
    if not trainer.uses_sgd:
        raise InvalidRunInput(
            f"{strategy} relies on steps of SGD: if train takes such steps, at its parameters learning_rate and "
            f"momentum, write `uses_sgd = True` in {trainer.file}; otherwise choose another strategy"
        )
