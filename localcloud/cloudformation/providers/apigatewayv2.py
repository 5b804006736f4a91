"""CloudFormation's resource types for API Gateway's HTTP APIs and their parts, as rows of `ResourceType`.

`providers/__init__.py` registers `TYPES`. A *part* is an authorizer, an integration or a route of an API. A `Call` is a
boto3 operation, followed by the template's properties that it takes. The fields of a row are explained in
`resource_type.py`. In short:

- `names` are the parameters that identify an existing resource, and `changes` are the calls that update it in place.
- `ref` and `attributes` are format strings for `Ref` and `Fn::GetAtt`.
- `identify` replaces the random id that moto, the library which imitates the service, gives a new resource.
- `only` has the supported values of a property, and `fixed` the properties whose change fails an update.
"""

from typing import Any, Final

from localcloud.cloudformation.providers.changes import Call, Tags
from localcloud.cloudformation.providers.resource_type import ResourceType
from localcloud.cloudformation.resources import Declared
from localcloud.http_api.catalogue import find_api, name_api, name_part
from localcloud.place import PARTITION, REGION

# The lengths of ids. They are cut from the end of a resource's generated name, which is a hash of 12 characters.
ID_CHARACTERS: Final = 10
PART_CHARACTERS: Final = 8
#: The properties that `create_api` and the plain `update_api` both take.
API: Final = ("Name", "Description", "DisableExecuteApiEndpoint", "Version")


def _name_api(declared: Declared, api_id: str) -> str:
    """Derive the API's id from the stack and the logical id, so that its URL stays the same after a restart."""
    wanted = declared.name[-ID_CHARACTERS:]
    # If another API has that id, this one keeps moto's random `api_id`.
    if find_api(wanted) is not None:
        return api_id
    name_api(find_api(api_id), wanted)
    return wanted


def _name_part(declared: Declared, part_id: str) -> str:
    """Derive the id of a part in the same way, because stacks may output it."""
    api = find_api(declared.properties["ApiId"])
    part = declared.kind.rpartition("::")[2].lower()
    return name_part(api, part, part_id, declared.name[-PART_CHARACTERS:])


def _part(name: str, *properties: str, cleared: dict[str, Any], **more: Any) -> ResourceType:
    """Return the row for a part of an API, such as `Route`, whose `properties` can all be updated in place.

    `cleared` has the values that reset properties which a template no longer sets. In `more`, `defaults` has values for
    properties that a template leaves out at creation, and everything else goes to `ResourceType`.
    """
    operations = name.lower()
    identifier = f"{name}Id"
    return ResourceType(
        f"AWS::ApiGatewayV2::{name}",
        Call(f"create_{operations}", ("ApiId", *properties), defaults=more.pop("defaults", {})),
        names=("ApiId", identifier),
        # This gives a format string such as `{RouteId}`.
        ref=f"{{{identifier}}}",
        attributes={identifier: "{ref}"},
        identify=_name_part,
        changes=(Call(f"update_{operations}", properties, defaults=cleared),),
        **more,
    )


#: The properties that `create_stage` and `update_stage` both take.
STAGE: Final = (
    *("AccessLogSettings", "AutoDeploy", "DefaultRouteSettings", "DeploymentId", "Description", "RouteSettings"),
    "StageVariables",
)
TYPES: Final = (
    ResourceType(
        "AWS::ApiGatewayV2::Api",
        Call("create_api", ("ProtocolType", "CorsConfiguration", "Tags", *API)),
        names=("ApiId",),
        ref="{ApiId}",
        attributes={"ApiId": "{ref}", "ApiEndpoint": f"https://{{ref}}.execute-api.{REGION}.amazonaws.com"},
        identify=_name_api,
        changes=(
            Call("update_api", API, defaults={"Description": "", "DisableExecuteApiEndpoint": False, "Version": ""}),
            Call("update_api", ("CorsConfiguration",), undo="delete_cors_configuration"),
            Tags(parameter="ResourceArn", arn=f"arn:{PARTITION}:apigateway:{REGION}::/apis/{{ref}}"),
        ),
        only={"ProtocolType": ("HTTP",)},
    ),
    _part(
        "Authorizer",
        *("AuthorizerCredentialsArn", "AuthorizerPayloadFormatVersion", "AuthorizerResultTtlInSeconds"),
        *("AuthorizerType", "AuthorizerUri", "EnableSimpleResponses", "IdentitySource", "JwtConfiguration", "Name"),
        defaults={"IdentitySource": []},
        cleared={
            "AuthorizerCredentialsArn": "",
            "AuthorizerResultTtlInSeconds": 0,
            "EnableSimpleResponses": False,
            "IdentitySource": [],
        },
    ),
    ResourceType(  # a snapshot of the API when the deployment is created
        "AWS::ApiGatewayV2::Deployment",
        Call("create_deployment", ("ApiId", "Description", "StageName")),
        names=("ApiId", "DeploymentId"),
        ref="{DeploymentId}",
        attributes={"DeploymentId": "{ref}"},
    ),
    _part(
        "Integration",
        *("ConnectionType", "Description", "IntegrationMethod", "IntegrationType", "IntegrationUri"),
        *("PayloadFormatVersion", "TimeoutInMillis"),
        cleared={"Description": "", "TimeoutInMillis": 30_000},
        only={"IntegrationType": ("AWS_PROXY",), "PayloadFormatVersion": ("2.0",)},
    ),
    _part(
        "Route",
        *("ApiKeyRequired", "AuthorizationScopes", "AuthorizationType", "AuthorizerId", "OperationName", "RouteKey"),
        "Target",
        cleared={"AuthorizationScopes": [], "AuthorizationType": "NONE", "AuthorizerId": "", "OperationName": ""},
        only={"AuthorizationType": ("NONE", "JWT", "CUSTOM", None)},
    ),
    ResourceType(
        "AWS::ApiGatewayV2::Stage",
        Call("create_stage", ("ApiId", "StageName", "Tags", *STAGE)),
        named_by="StageName",
        names=("ApiId", "StageName"),
        attributes={"StageName": "{name}"},
        changes=(
            Call(
                "update_stage",
                STAGE,
                defaults={
                    "AccessLogSettings": {},
                    "AutoDeploy": False,
                    "DefaultRouteSettings": {},
                    "Description": "",
                    "RouteSettings": {},
                    "StageVariables": {},
                },
            ),
        ),
        fixed=("Tags",),
    ),
)
