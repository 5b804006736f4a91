"""KMS's API: moto's, with validation of key policies and support for digests.

moto is the library that emulates AWS services. It would sign or verify a message's digest as if that were the message
itself, so `digests` answers such requests.
"""

import json
from collections.abc import Mapping
from typing import Any

from localcloud.iam.acting import authorised
from localcloud.iam.evaluator import Question, decide
from localcloud.iam.policies import Policy, PolicyMalformed
from localcloud.json_api import Refused
from localcloud.kms.digests import answer_digest, brings_digest
from localcloud.place import ACCOUNT
from localcloud.wsgi import Application, Reply, Request, call


class KmsApi:
    """Answers requests to KMS."""

    def __init__(self, moto: Application) -> None:
        self._moto = moto

    def answer(self, request: Request) -> Reply:
        """Check any key policy in a request, and answer it here if it has a digest. moto answers all others."""
        operation = request.header("x-amz-target").rpartition(".")[2]
        parameters = json.loads(request.body() or b"{}")
        try:
            if "Policy" in parameters:
                _check_policy(request, parameters)
            if brings_digest(operation, parameters):
                return answer_digest(operation, parameters)
        except PolicyMalformed as error:
            return Refused("MalformedPolicyDocumentException", str(error)).reply()
        except Refused as refused:
            return refused.reply()
        return call(self._moto, request.environ)


def _check_policy(request: Request, parameters: Mapping[str, Any]) -> None:
    """Validate a new key policy, so that no part of it is ignored later.

    Raises:
        PolicyMalformed: the policy is invalid, or would lock out its author.
    """
    policy = Policy.parse(parameters["Policy"], "KeyPolicy")
    # This is the caller that the cloud's IAM guard has identified. Without a guard it is None, and no lockout can be
    # checked.
    known = authorised(request)
    if known is None or parameters.get("BypassPolicyLockoutSafetyCheck"):
        return
    # As KMS does, this asks whether the caller could still change the key's policy under the new one.
    # Access to a key needs the key's own policy, and the caller's IAM policies are not enough.
    question = Question("kms:PutKeyPolicy", "*", {"kms:calleraccount": ACCOUNT}, policy, needs_resource_policy=True)
    if not decide(question, known.caller.principal, known.caller.permissions).allowed:
        raise PolicyMalformed("The new key policy will not allow you to update the key policy in the future.")
