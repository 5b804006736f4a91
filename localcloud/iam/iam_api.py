"""IAM's API: moto's, after a check that rejects policies which this cloud could not evaluate.

moto is the library that imitates AWS's services and stores their state. `cloud.py` routes IAM's requests to `IamApi`.
This module does not authorise requests: it only keeps a policy that `policies.py` cannot parse from being stored.
"""

from typing import Any, Final

from localcloud.iam.operations import form_of
from localcloud.iam.policies import Policy, PolicyMalformed
from localcloud.moto_internals import ServiceException, get_serializer_class, get_service_model
from localcloud.wsgi import Application, Reply, Request, call

XML: Final = "text/xml"
#: Parameters with policy documents.
DOCUMENTS: Final = ("PolicyDocument", "AssumeRolePolicyDocument")


class MalformedPolicyDocument(ServiceException):  # type: ignore[misc] # moto is untyped
    """IAM's error for an invalid policy document."""

    code = "MalformedPolicyDocument"


class IamApi:
    """Answers requests to IAM."""

    def __init__(self, moto: Application) -> None:
        self._moto = moto

    def answer(self, request: Request) -> Reply:
        """Refuse a request that has an invalid policy document, and pass any other on to moto."""
        form = form_of(request)
        try:
            for name in DOCUMENTS:
                if name in form:
                    # Parsing is the check. moto stores the document, and `identities.py` parses it again when it is
                    # needed.
                    Policy.parse(form[name], form.get("PolicyName", name))
        except PolicyMalformed as error:
            return _refused(form.get("Action", ""), MalformedPolicyDocument(str(error)))
        return call(self._moto, request.environ)


def _refused(action: str, error: MalformedPolicyDocument) -> Reply:
    """Return the error as the XML response of the operation `action`, written by moto's serialiser."""
    model = get_service_model("iam")
    answer: Any = get_serializer_class("iam", "query")(model.operation_model(action)).serialize(error)
    return Reply.of(int(answer["status_code"]), str(answer["body"]).encode(), XML)
