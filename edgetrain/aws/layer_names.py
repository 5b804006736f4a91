"""Names of the Lambda layers that only some functions have. `edgetrain.deployment.constructs.layers` describes them."""

from typing import Literal

Extra = Literal["runtime", "pictures", "signatures", "accounting", "site"]
