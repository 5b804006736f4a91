"""Describe what a device has done in a round."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from edgetrain.clients.device.training import Contribution


def describe_contribution(done: "Contribution") -> str:
    """Return one line with the round, the numbers of examples, and whether the result was counted."""
    from edgetrain.common.text.figures import format_decimal  # every command imports this module at its start

    tested = f"{done.tested:,} test examples, " if done.tested else ""
    examples = f"{done.num_examples:,} examples, " if done.num_examples else ""
    loss = "" if done.loss is None else f"loss {format_decimal(done.loss)}, "
    outcome = done.state if done.state == "counted" else f"{done.state}: {done.reason}"
    if done.is_evaluation:
        return f"last model of {done.run_id}: {tested}{outcome}"
    return f"round {done.round} of {done.run_id}: {examples}{tested}{loss}{done.sent:,} bytes sent, {outcome}"
