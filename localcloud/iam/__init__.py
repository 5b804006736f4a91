"""IAM: identify the sender of a request, derive the actions that it needs, and check them against the policies.

`authoriser` does this for every request that reaches the front, in three steps:

1. `credentials` and `signatures` find the `Caller`: a principal with its policies.
2. `requests` and the modules `..._needs` derive the `Need`s: an action on a resource, with its condition keys.
3. `evaluator` decides on each need. It is pure, and knows nothing of the cloud.
"""

from localcloud.iam.evaluator import Decision, decide
from localcloud.iam.policies import Policy, PolicyMalformed, Statement

__all__ = ["Decision", "Policy", "PolicyMalformed", "Statement", "decide"]
