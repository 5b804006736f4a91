"""Run moto's server application. Its settings are made before it is imported.

The few changes to its functions only spare it repeated work: its answers stay the same.

Everything that depends on moto's internals has a test in localcloud/tests/integration/cloud/test_moto_hooks.py.
"""

import os
import threading
from collections.abc import Iterable
from functools import cache
from typing import Any, Final

from localcloud.moto_internals import import_ssm_without_ec2, look_up_once
from localcloud.place import ACCOUNT, PARTITION, REGION
from localcloud.service_models import LeanFiles
from localcloud.wsgi import Environ, StartResponse

MANAGED_POLICIES: Final = "MOTO_IAM_LOAD_MANAGED_POLICIES"
#: Environment variables that moto reads on import.
SETTINGS: Final = {
    "MOTO_ACCOUNT_ID": ACCOUNT,
    # `front.py`, which routes each request before moto sees it, determines the bucket for all addressing styles.
    "S3_IGNORE_SUBDOMAIN_BUCKETNAME": "true",
    "MOTO_EC2_LOAD_DEFAULT_AMIS": "false",
    # Without this setting, moto accepts any code at the user pools' API.
    "MOTO_COGNITO_IDP_USER_POOL_ENABLE_TOTP": "true",
    # Load AWS's managed policies, because `cdk bootstrap` attaches some of them to its roles.
    MANAGED_POLICIES: "true",
}
#: Number of requests after which moto's lists of all objects ever created are cleared.
#: They serve its dashboard, which is not used here.
FORGET_EVERY: Final = 2000


class MotoApplication:
    """moto's dispatcher, which creates a service's application on its first request."""

    def __init__(self) -> None:
        os.environ.update(SETTINGS)
        from localcloud.moto_internals import DomainDispatcherApplication, create_backend_app

        class Dispatcher(DomainDispatcherApplication):  # type: ignore[misc] # moto is untyped
            """moto's dispatcher with a cache. Without it, moto lists its package's folders for every request."""

            get_backend_for_host = cache(DomainDispatcherApplication.get_backend_for_host)

        # moto reads each service's botocore model only once, and without its documentation, which saves memory.
        look_up_once(LeanFiles())
        # moto's Systems Manager would import its EC2, which takes seconds.
        import_ssm_without_ec2()
        _load_managed_policies_once()

        def create(service: Any) -> Any:
            """Create a service's application without Flask's debug mode, which defines a class for each request."""
            application = create_backend_app(service)
            application.config["PROPAGATE_EXCEPTIONS"] = True  # as in that mode
            application.debug = False
            return application

        self._dispatcher: Any = Dispatcher(create)
        self._requests = 0
        self._lock = threading.Lock()

    def warm_up(self, service: str) -> None:
        """Import a service's back end in advance."""
        # moto chooses the back end from a request's signature, so this is a request that is routed and never answered.
        credential = f"Credential=localcloud/20260101/{REGION}/{service}/aws4_request"
        environ = {
            "PATH_INFO": "/",
            "HTTP_HOST": "localhost",
            "HTTP_AUTHORIZATION": f"AWS4-HMAC-SHA256 {credential}, SignedHeaders=host, Signature=",
            # moto requires this header to route a request to DynamoDB.
            "HTTP_X_AMZ_TARGET": "DynamoDB_20120810.ListTables",
        }
        self._dispatcher.get_application(environ)

    def __call__(self, environ: Environ, start_response: StartResponse) -> Iterable[bytes]:
        with self._lock:
            self._requests += 1
            forget = self._requests % FORGET_EVERY == 0
        if forget:
            _forget_instances()
        answer: Iterable[bytes] = self._dispatcher(environ, start_response)
        return answer


def _load_managed_policies_once() -> None:
    """Load AWS's managed policies for our partition only.

    On the first request, moto searches for the access key in all partitions and creates their back ends.
    Reading the policies takes a fifth of a second for each.
    """
    from localcloud.moto_internals import iam_backends

    iam_backends[ACCOUNT][PARTITION]  # the look-up creates the back end, which loads the policies
    os.environ[MANAGED_POLICIES] = "false"


def _forget_instances() -> None:
    from localcloud.moto_internals import reset_model_data

    reset_model_data()
