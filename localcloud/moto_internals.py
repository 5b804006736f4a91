"""The only module that imports from moto, or uses its private attributes.

All of moto but `mock_aws` may change in any release.

The names in `NAMES` and `MODULES` can be imported from here. That imports their part of moto,
which takes up to a second for a service; importing only this module's functions does not.
localcloud/tests/integration/cloud/test_moto_hooks.py tests what we expect of them.
"""

import sys
from collections.abc import Callable
from datetime import datetime
from functools import cache
from importlib import import_module
from types import ModuleType
from typing import Any, Final

from localcloud.place import ACCOUNT, REGION

#: moto's module -> the names that we use.
NAMES: Final = {
    "moto.apigatewayv2.models": ("apigatewayv2_backends",),
    "moto.awslambda.exceptions": ("UnknownAliasException", "UnknownFunctionException"),
    "moto.awslambda.models": ("lambda_backends",),
    "moto.backends": ("get_backend",),
    "moto.cloudformation.parsing": ("get_model_map",),
    "moto.cloudformation.utils": ("yaml_tag_constructor",),
    "moto.cloudfront.models": ("Distribution", "cloudfront_backends"),
    "moto.cloudwatch.models": ("cloudwatch_backends",),
    "moto.cognitoidp.models": ("COGNITO_TOTP_MFA_SECRET", "cognitoidp_backends"),
    "moto.cognitoidp.utils": ("TOTP_TIME_STEP", "cognito_totp"),
    "moto.core.common_models": ("CloudFormationModel",),
    "moto.core.exceptions": ("ServiceException",),
    "moto.core.model_instances": ("reset_model_data",),
    "moto.core.parse": ("QueryParser",),
    "moto.core.serialize": ("get_serializer_class",),
    "moto.core.utils": ("get_service_model", "utcnow"),
    "moto.dynamodb.comparisons": ("get_filter_expression",),
    "moto.dynamodb.exceptions": (
        "ConditionalCheckFailed",
        "MockValidationException",
        "MultipleTransactionsException",
        "TooManyTransactionsException",
        "TransactWriteSingleOpException",
        "TransactionCanceledException",
    ),
    "moto.dynamodb.models": ("DynamoDBBackend", "dynamodb_backends"),
    "moto.dynamodb.models.dynamo_type": ("DynamoType", "Item"),
    "moto.dynamodb.models.utilities": ("dynamo_json_dump",),
    "moto.events.models": ("events_backends",),
    "moto.iam.models": ("iam_backends",),
    "moto.kms.models": ("Grant", "kms_backends"),
    "moto.logs.models": ("logs_backends",),
    "moto.moto_server.werkzeug_app": ("DomainDispatcherApplication", "create_backend_app"),
    "moto.s3.models": (
        "FakeAcl",
        "FakeDeleteMarker",
        "FakeGrant",
        "FakeGrantee",
        "FakeKey",
        "S3_UPLOAD_PART_MIN_SIZE",
        "get_canned_acl",
        "s3_backends",
    ),
    "moto.s3.utils": ("STORAGE_CLASS", "metadata_from_headers"),
    "moto.sagemaker.models": ("sagemaker_backends",),
    "moto.stepfunctions.models": ("stepfunctions_backends",),
}
#: Our name -> a module of moto that is used as a whole.
MODULES: Final = {"cognito_models": "moto.cognitoidp.models", "s3_notifications": "moto.s3.notifications"}
#: Private attributes of moto's S3 objects. `localcloud.s3.keeping` also uses these names as keys in the rows that it
#: saves, so existing data folders depend on them.
ETAG_FIELD: Final = "_etag"
OBJECT_FIELDS: Final = ("_storage_class", ETAG_FIELD, "_is_versioned")

_HOMES: Final = {name: module for module, names in NAMES.items() for name in names}


def __getattr__(name: str) -> Any:
    """Import a name of `NAMES` or `MODULES` from moto on its first use (PEP 562)."""
    if name not in _HOMES and name not in MODULES:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    value = import_module(MODULES[name]) if name in MODULES else getattr(import_module(_HOMES[name]), name)
    globals()[name] = value
    return value


def look_up_once(file_loader: Any) -> None:
    """Make moto cache the services' models, which `file_loader` reads, and the names of its own methods.

    A service's model is botocore's JSON description of its API. A botocore loader caches the files that it has read, so
    all of moto is made to share one. `file_loader` is a `JSONFileLoader` of botocore.
    """
    from moto.core import loaders, utils
    from moto.core.base_backend import AccountSpecificBackend

    loader = loaders.create_loader()
    loader.file_loader = file_loader
    utils.create_loader = lambda: loader
    AccountSpecificBackend.get_session()._session.register_component("data_loader", loader)
    list_methods_once()


@cache
def list_methods_once() -> None:
    """Make moto cache the names of its handlers' methods, which it would list again for each request.

    The decorator makes a repeated call do nothing, so that the cached names are kept.
    """
    from moto.core import responses, utils

    responses.method_names_from_class = cache(utils.method_names_from_class)


class _Ec2Backends:
    """moto's back ends of EC2 by account, imported on first use."""

    def __getitem__(self, account: str) -> Any:
        return import_module("moto.ec2").ec2_backends[account]


def import_ssm_without_ec2() -> None:
    """Import moto's Systems Manager, before other threads use moto.

    It would import EC2, which takes seconds, only for SendCommand.
    """
    stand_in = ModuleType("moto.ec2")
    vars(stand_in).update(ec2_backends=_Ec2Backends())
    # If EC2 is already imported, there is nothing to save. The stand-in is removed, so later imports get the real one.
    if sys.modules.setdefault("moto.ec2", stand_in) is stand_in:
        try:
            import_module("moto.ssm.models")
        finally:
            del sys.modules["moto.ec2"]


def services_in_use() -> list[Any]:
    """Return a dictionary of back ends, by account and region, for each service of moto that has been used.

    A *back end* holds the state of a service.
    """
    from moto.core.base_backend import BackendDict

    return list(BackendDict._instances)


@cache
def serialise_unchanged(is_plain: Callable[[str, Any], bool]) -> None:
    """Make moto copy a structure into a JSON answer unchanged if `is_plain(shape's name, value)` is true.

    This saves moto's walk through the structure's members. The cache makes a repeated call with the same function do
    nothing, so that moto's method is wrapped only once for it.
    """
    from moto.core.serialize import BaseJSONSerializer

    usual = BaseJSONSerializer._serialize_type_structure

    def serialise(serializer: Any, serialized: Any, value: Any, shape: Any, key: str) -> None:
        if is_plain(shape.name, value):
            serialized[key] = value
        else:
            usual(serializer, serialized, value, shape, key)

    BaseJSONSerializer._serialize_type_structure = serialise


class DynamoDbRoutes:
    """A base for subclasses of DynamoDB's back end. moto would look for their routes in the subclass's package."""

    @property
    def _url_module(self) -> Any:
        return import_module("moto.dynamodb.urls")


def latest_function(name: str) -> Any:
    """Return the version $LATEST of a Lambda function, or None."""
    stored = _functions()._functions.get(name)
    return None if stored is None else stored["latest"]


def qualified_function(name: str, qualifier: str | None) -> Any:
    """Return a version of a Lambda function. Raises moto's `UnknownFunctionException` or `UnknownAliasException`."""
    return _functions().get_function_by_name_with_qualifier(name, qualifier)


def _functions() -> Any:
    """Return moto's storage of Lambda functions, in the embedded cloud's account and region."""
    from moto.awslambda.models import lambda_backends

    return lambda_backends[ACCOUNT][REGION]._lambdas


def body_of(version: Any) -> Any:
    """Return the open file with the body of an S3 object. Here and below, `version` is moto's `FakeKey`."""
    return version._value_buffer


def set_body(version: Any, buffer: Any) -> None:
    """Replace the open file with the body of an S3 object."""
    version._value_buffer = buffer


def expiry_of(version: Any) -> datetime | None:
    """Return when the restored copy of an archived S3 object expires."""
    expiry: datetime | None = version._expiry
    return expiry


def set_version_id(marker: Any, version_id: str) -> None:
    """Replace the random id of a delete marker."""
    marker._version_id = version_id


def sagemaker_model(backend: Any, name: str) -> Any:
    """Return a model of SageMaker's back end, or None."""
    return backend._models.get(name)


def set_variants(endpoint: Any, variants: Any) -> None:
    """Give an endpoint the production variants of a configuration."""
    endpoint.production_variants = endpoint._process_production_variants(variants)
