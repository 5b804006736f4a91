"""Names of the layers that a function may have in addition to the base layers."""

from typing import Literal

Extra = Literal["runtime", "pictures", "signatures", "accounting", "site"]
