"""Check whether API Gateway may invoke a function, by the function's own policy (`AWS::Lambda::Permission`)."""

from typing import Final

from localcloud.iam.evaluator import Permissions, Question, decide
from localcloud.iam.policies import Policy
from localcloud.iam.principals import Principal
from localcloud.iam.requests import invocation_need
from localcloud.place import ACCOUNT, PARTITION, REGION

PRINCIPAL: Final = "apigateway.amazonaws.com"


def source_arn(api_id: str, stage: str, method: str, path: str) -> str:
    """Return the source ARN of a route in a stage, with the path as the route declares it."""
    return f"arn:{PARTITION}:execute-api:{REGION}:{ACCOUNT}:{api_id}/{stage}/{method}{path}"


def may_invoke(policy: Policy | None, function: str, source: str) -> bool:
    """Return whether a function's policy allows API Gateway to invoke it for `source`."""
    need = invocation_need(function)
    context = {"aws:sourcearn": source, "aws:sourceaccount": ACCOUNT}
    question = Question(need.action, need.resource, context, policy)
    return decide(question, Principal(service=PRINCIPAL), Permissions()).allowed
