"""Pass the request of a site's work to a SageMaker job, whose only arguments are short strings.

The hyperparameters are `step`, `attempt`, and the policy's JSON, cut into parts that fit SageMaker's limit.
"""

import json
from collections.abc import Mapping
from typing import Any, Final

from edgetrain.contracts.sites.policy import SitePolicy

#: SageMaker's limit for one value.
VALUE_CHARACTERS: Final = 2500
PART: Final = "policy_"


def policy_parts(policy: SitePolicy) -> dict[str, str]:
    """Return the hyperparameters that hold a policy. Spaces are escaped, so that no value begins or ends with one."""
    text = json.dumps(json.loads(policy.as_deployed()), separators=(",", ":")).replace(" ", "\\u0020")
    starts = range(0, len(text), VALUE_CHARACTERS)
    return {f"{PART}{number:02d}": text[start : start + VALUE_CHARACTERS] for number, start in enumerate(starts)}


def event_of(hyperparameters: Mapping[str, str]) -> dict[str, Any]:
    """Return the request (`SiteStep`) in a job's hyperparameters, as the site's Lambda function would get it."""
    text = "".join(value for name, value in sorted(hyperparameters.items()) if name.startswith(PART))
    return {"step": hyperparameters["step"], "attempt": hyperparameters["attempt"], "policy": json.loads(text)}
