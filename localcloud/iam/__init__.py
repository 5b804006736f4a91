"""IAM: identifies the sender of a request, derives the actions that it needs,
and checks them against the deployed policies.

`evaluator` makes decisions, independently of the cloud. `requests` derives the actions of a request.
`authoriser` runs in the front.
"""

from localcloud.iam.evaluator import Decision, decide
from localcloud.iam.policies import Policy, PolicyMalformed, Statement

__all__ = ["Decision", "Policy", "PolicyMalformed", "Statement", "decide"]
