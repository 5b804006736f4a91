"""The combinations that Edgetrain refuses, with their remedies. All others have to work."""

from collections.abc import Mapping
from dataclasses import dataclass, replace

from tests.helpers.matrix.cells import NETWORK, TRAINER, Cell

NOISE = ("example_noise", "client_noise")


@dataclass(frozen=True)
class Refusal:
    """A group of refused combinations.

    Attributes:
        where: the values of some axes that all its cells have.
        why: the reason and the remedy.
        remedies: words that the message must have, each with what changes in a cell if the user follows them.
    """

    where: Mapping[str, tuple[str, ...]]
    why: str
    remedies: Mapping[str, Mapping[str, str]]

    def applies_to(self, cell: Cell) -> bool:
        return all(getattr(cell, axis) in values for axis, values in self.where.items())

    def apply_remedies(self, cell: Cell) -> dict[str, Cell]:
        """Return the cell to which the words of each remedy lead."""
        return {words: replace(cell, **change) for words, change in self.remedies.items()}


#: In the order in which a user meets them.
REFUSALS = (
    Refusal(
        {"kind": ("images", "audio"), "target": ("numbers",)},
        "A file of an image or a sound has a class. Leave out `--learn numbers`, or give your own model arrays.",
        {"leave it out": {"target": "classes"}},
    ),
    Refusal(
        {"kind": ("forecasts",), "model": ("small",)},
        "A forecast's layer is solved. Leave out `--model small`.",
        {"leave it out": {"model": "linear"}},
    ),
    Refusal(
        {"kind": ("forecasts",), "target": ("classes",)},
        "A forecast is a number. Leave out `--learn classes`.",
        {"leave it out": {"target": "numbers"}},
    ),
    Refusal(
        {"kind": ("forecasts",), "protection": NOISE},
        "A forecast's sums get no noise, and each reading is in many of its windows. Use `--secure-aggregation`.",
        {"--secure-aggregation": {"protection": "masks"}},
    ),
    Refusal(
        {"model": ("trees", "regression"), "protection": NOISE},
        "The sums of trees and regressions get no noise. Train a network.",
        {"train a network": {"model": NETWORK, "protection": "example_noise"}},
    ),
    Refusal(
        {"model": ("linear", "whisper"), "protection": ("client_noise",)},
        "The sums of a solved layer get no noise. Use `--example-epsilon`, or `--model small`.",
        {"--example-epsilon": {"protection": "example_noise"}, "--model small": {"model": "small"}},
    ),
    Refusal(
        {"model": (TRAINER,), "protection": ("example_noise",)},
        "Edgetrain cannot clip a trainer's steps. "
        "Use `--epsilon`, or let it [do DP-SGD itself](../privacy.md#a-trainers-own-dp-sgd).",
        {"--epsilon": {"protection": "client_noise"}},
    ),
    Refusal(
        {"model": (TRAINER,), "place": ("lambda",)},
        "Functions do not run a trainer. Use any other place.",
        {"--devices": {"place": "device"}, "--sites": {"place": "site"}, "edgetrain simulate": {"place": "simulation"}},
    ),
    *(
        Refusal(
            {"kind": (kind,), "model": models, "place": ("site",), "option": ("",)},
            "By default a round has one step, which a site's new policy forbids. It works with `--epochs 2`.",
            {"--epochs 2": {"option": "--epochs=2"}},
        )
        for kind, models in (
            ("images", ("efficientnet", "mobilenet", "dinov2")),
            ("audio", ("small",)),
            ("boxes", ("mobilenet-large", "dinov2")),
        )
    ),
)


def find_refusal(cell: Cell) -> Refusal | None:
    return next((refusal for refusal in REFUSALS if refusal.applies_to(cell)), None)
