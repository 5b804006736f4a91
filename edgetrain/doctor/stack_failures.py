"""Explain why CloudFormation could not deploy a stack, from the first resource that failed.

`cli/doctor/account.py` calls this when it checks the stacks in an AWS account. One failure usually causes others, so
the stack's events are searched for the earliest.
"""

import re
from typing import Any, Final

WITHOUT_CLOUDFRONT: Final = (
    "`edgetrain deploy -c cloudfront=no` deploys everything else, and you then open the web app from this machine; "
    "ask AWS support or your organisation to allow CloudFront"
)
#: A regular expression for the text "TYPE: REASON" of a failed resource -> the remedy. The first match counts, and the
#: last, empty pattern matches everything.
REMEDIES: Final = {
    r"^AWS::CloudFront::.*(must be verified|Access ?[Dd]enied|not authorized)": WITHOUT_CLOUDFRONT,
    r"^AWS::SageMaker::.*(ResourceLimitExceeded|service limit)": (
        "request this quota (Service Quotas, SageMaker), or deploy with -c serverless_concurrency=1 or -c endpoints=no"
    ),
    r"Rate exceeded|Throttl|Too ?Many ?Requests": "AWS has throttled the deployment: deploy again",
    "": "correct that, and deploy again",
}
#: The stack's own events with which a deployment begins.
BEGINNINGS: Final = ("CREATE_IN_PROGRESS", "UPDATE_IN_PROGRESS")


def explain_failure(cloudformation: Any, stack: str) -> tuple[str, str] | None:
    """Return the first failure of a stack's last deployment and its remedy, or None if nothing has failed.

    `cloudformation` is a boto3 client, and `stack` is the stack's name. The failure has the form "TYPE: REASON".
    """
    pages = cloudformation.get_paginator("describe_stack_events").paginate(StackName=stack)
    first = None
    for event in (event for page in pages for event in page["StackEvents"]):  # the newest comes first
        status = event["ResourceStatus"]
        if event["LogicalResourceId"] == stack and status in BEGINNINGS:
            break
        reason = event.get("ResourceStatusReason", "")
        # A cancelled resource has only been stopped because another one failed. Each match replaces a later event, so
        # the earliest failure remains.
        if status.endswith("_FAILED") and not reason.endswith("cancelled"):
            first = f"{event['ResourceType']}: {reason}"
    if first is None:
        return None
    return first, next(remedy for pattern, remedy in REMEDIES.items() if re.search(pattern, first, re.DOTALL))
