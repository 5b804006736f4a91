"""The state table's record of a deployment's last upgrade."""

from edgetrain.contracts.base import Contract


class Upgrade(Contract):
    """The releases before and after an upgrade. If only a range was known, `before` is its oldest release."""

    before: str
    after: str
    is_finished: bool = False
