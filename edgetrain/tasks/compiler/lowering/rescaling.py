"""The block for Keras's `Rescaling`, which multiplies by one number and adds another (see `blocks`)."""

from dataclasses import dataclass

from edgetrain.tasks.compiler.lowering.ops import Tensor


@dataclass
class RescaleBlock:
    """x * scale + offset, for images, rows and vectors."""

    scale: float
    offset: float
    weight_names: tuple[str, ...] = ()

    def forward(self, x: Tensor, weights: list[Tensor]) -> Tensor:  # noqa: ARG002
        """See `Block`."""
        return x * self.scale + self.offset

    def backward(self, d: Tensor, weights: list[Tensor], *, need_input: bool) -> tuple[Tensor | None, list[Tensor]]:  # noqa: ARG002
        """See `Block`."""
        return (d * self.scale if need_input else None), []
