"""CloudFormation's API: the query protocol in front of the stacks.

moto parses the requests and serialises the responses. Operations that change a stack run one at a time, in the thread
of `Worker`. Reading operations run at once, and may see a stack in the middle of a change.
"""

import threading
from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final
from urllib.parse import parse_qsl, unquote, urlsplit

from werkzeug.datastructures import MultiDict

from localcloud import limits
from localcloud.cloudformation import views
from localcloud.cloudformation.callers import TakeRole, as_caller, as_role
from localcloud.cloudformation.custom.provider import Ask
from localcloud.cloudformation.errors import Interrupted, StackError, invalid
from localcloud.cloudformation.keeping import StackKeeper
from localcloud.cloudformation.names import Incarnations
from localcloud.cloudformation.operations import Stacks
from localcloud.cloudformation.providers import Providers
from localcloud.cloudformation.resources import Provider
from localcloud.cloudformation.stack import Stack, Wanted
from localcloud.cloudformation.template import Template
from localcloud.cloudformation.worker import Worker
from localcloud.loopback import Loopback
from localcloud.moto_internals import QueryParser, get_serializer_class, get_service_model
from localcloud.wsgi import Reply, Request

XML: Final = "text/xml"
#: Read-only operations. They do not wait for an operation that changes a stack.
READS: Final = ("Describe", "List", "Get", "Validate")
SHUT_DOWN: Final = "The cloud is being shut down."
Params = Mapping[str, Any]


class CloudFormationApi:
    """Answers requests to CloudFormation.

    Unlike on AWS, an operation is complete when its request is answered, unless a custom resource's function takes
    long.
    """

    def __init__(
        self,
        clients: Loopback,
        incarnations: Incarnations,
        read_object: Callable[[str, str], bytes],
        localise: Callable[[Any], Any],
        providers: Iterable[Provider] = (),
        *,
        keeper: StackKeeper,
        take_role: TakeRole | None = None,
        ask: Ask | None = None,
    ) -> None:
        """Create the service without any stacks; `restore` brings back the saved ones.

        Args:
            clients: The boto3 clients through which resources are created.
            incarnations: How often a stack of each name was deleted, which is part of its resources' names.
            read_object: Reads a template from S3, by bucket and key.
            localise: Replaces AWS's public hosts in properties and outputs by those of this cloud.
            providers: Further providers, which need more of the cloud than its clients.
            keeper: Saves the result of each operation.
            take_role: Returns the identity of the role that a stack is deployed with.
            ask: Sends the requests of custom resources to their functions.
        """
        self.stacks = Stacks(Providers(clients, providers, ask), incarnations, self._parameter, localise, keeper.making)
        self._worker = Worker(self.stacks.all)
        self._is_interrupted = False
        self._keeper = keeper
        self._take_role = take_role
        self._clients = clients
        self._read_object = read_object
        self._lock = threading.RLock()
        self._operations: dict[str, Callable[[Params], dict[str, Any]]] = {
            "CreateStack": self._create_stack,
            "UpdateStack": self._update_stack,
            "DeleteStack": self._delete_stack,
            "DescribeStacks": self._describe_stacks,
            "ListStacks": self._list_stacks,
            "DescribeStackEvents": lambda p: {"StackEvents": views.events(self.stacks.get(p["StackName"]))},
            "DescribeStackResources": self._describe_resources,
            "DescribeStackResource": self._describe_resource,
            "ListStackResources": self._list_resources,
            "GetTemplate": self._get_template,
            "GetTemplateSummary": lambda p: views.summary(self._template(p)),
            "ValidateTemplate": lambda p: views.validation(self._template(p)),
            "UpdateTerminationProtection": self._protect,
            "CreateChangeSet": self._create_change_set,
            "DescribeChangeSet": lambda p: views.change_set(self._change_set(p)),
            "ExecuteChangeSet": self._execute_change_set,
            "DeleteChangeSet": self._delete_change_set,
            "ListChangeSets": self._list_change_sets,
            "ListExports": lambda _: {"Exports": views.exports(self.stacks.exports)},
            "ListImports": self._list_imports,
        }

    def answer(self, request: Request) -> Reply:
        form = MultiDict([*parse_qsl(request.body().decode(), keep_blank_values=True), *request.query.items()])
        action = form.get("Action", "")
        model = get_service_model("cloudformation")
        operation = self._operations.get(action)
        if operation is None:
            # The serialiser needs the model of some operation, even for the error about an unknown one.
            action = action if action in model.operation_names else "DescribeStacks"
        operation_model = model.operation_model(action)
        try:
            if operation is None:
                raise StackError("InvalidAction", f"The embedded cloud's CloudFormation has no {form.get('Action')}")
            parsed = QueryParser(operation_model).parse({"values": form})
            with as_caller(request):
                result: Any = self._run_operation(action, operation, parsed)
        except StackError as error:
            result = error
        serializer = get_serializer_class("cloudformation", "query")(operation_model)
        answer = serializer.serialize(result)
        return Reply.of(int(answer["status_code"]), str(answer["body"]).encode(), XML)

    def _run_operation(
        self, action: str, operation: Callable[[Params], dict[str, Any]], params: Params
    ) -> dict[str, Any]:
        if not action.startswith(READS):
            return self._worker.run(lambda: self._change(operation, params))
        try:
            return operation(params)
        finally:
            # If the answer shows an operation's final status, it is held back until that result is on disk.
            self._worker.wait_until_saved()

    def _change(self, operation: Callable[[Params], dict[str, Any]], params: Params) -> dict[str, Any]:
        """Run an operation, and save its result.

        After an interruption nothing is saved, as if the process had been killed.
        """
        with self._lock:
            if self._is_interrupted:
                raise invalid(SHUT_DOWN)
            self._keeper.begin()
            try:
                with as_role(params, self.stacks, self._take_role):
                    return operation(params)
            except Interrupted:
                self._is_interrupted = True
                raise invalid(SHUT_DOWN) from None
            finally:
                if not self._is_interrupted:
                    self._keeper.keep(self.stacks)

    def restore(self) -> tuple[int, list[str]]:
        """Deploy the saved stacks again. Return their number, and a message for each incomplete stack."""
        with self._lock:
            return self._keeper.restore(self.stacks)

    # --- request parameters

    def _parameter(self, name: str) -> str:
        """Read a parameter from Systems Manager."""
        ssm = self._clients.client("ssm")
        try:
            return str(ssm.get_parameter(Name=name)["Parameter"]["Value"])
        except ssm.exceptions.ParameterNotFound:
            raise invalid(f"Unable to fetch parameters [{name}] from parameter store for this account.") from None

    def _template(self, params: Params) -> Template:
        if body := params.get("TemplateBody"):
            return _refuse_throttled(Template.parse(body))
        if url := params.get("TemplateURL"):
            return _refuse_throttled(Template.parse(self._download(url)))
        # GetTemplateSummary may name only a stack. `wanted` is None until the stack's first change set is executed.
        if params.get("UsePreviousTemplate") or "StackName" in params:
            wanted = self.stacks.get(params["StackName"]).wanted
            if wanted is not None:
                return wanted.template
        raise invalid("Either Template URL or Template Body must be specified.")

    def _download(self, url: str) -> str:
        """Read a template from S3. The bucket is in the URL's host, or else is the first part of its path."""
        parts = urlsplit(url)
        host = parts.hostname or ""
        path = unquote(parts.path).lstrip("/")
        bucket = host.split(".s3", 1)[0] if ".s3" in host else ""
        if not bucket:
            bucket, _, path = path.partition("/")
        try:
            return self._read_object(bucket, path).decode()
        except Exception as error:
            raise invalid(
                f"TemplateURL must reference a valid S3 object to which you have access: {url} ({error})"
            ) from error

    def _read_wanted_state(self, params: Params, previous: Stack | None = None) -> Wanted:
        """Return the state that a request asks for. The tags and the role of `previous` stay unless it names others."""
        before = previous.wanted if previous is not None else None
        parameters = {}
        for parameter in params.get("Parameters", []):
            key = parameter["ParameterKey"]
            if parameter.get("UsePreviousValue"):
                if before is None:
                    raise invalid(f"Parameter {key} has no previous value")
                if key in before.parameters:
                    parameters[key] = before.parameters[key]
            else:
                parameters[key] = parameter.get("ParameterValue", "")
        tags = {tag["Key"]: tag["Value"] for tag in params.get("Tags", [])}
        return Wanted(
            template=self._template(params),
            parameters=parameters,
            tags=tags if "Tags" in params or before is None else before.tags,
            role_arn=params.get("RoleARN") or (before.role_arn if before is not None else None),
            capabilities=tuple(params.get("Capabilities", [])),
            notification_arns=tuple(params.get("NotificationARNs", [])),
        )

    # --- stacks

    def _create_stack(self, params: Params) -> dict[str, Any]:
        # DisableRollback and OnFailure are two ways in which a request can make the same choice.
        on_failure = "DO_NOTHING" if params.get("DisableRollback") else params.get("OnFailure", "ROLLBACK")
        stack = self.stacks.create(
            params["StackName"],
            self._read_wanted_state(params),
            on_failure=on_failure,
            is_protected=bool(params.get("EnableTerminationProtection")),
        )
        return {"StackId": stack.stack_id}

    def _update_stack(self, params: Params) -> dict[str, Any]:
        stack = self.stacks.get(params["StackName"])
        wanted = self._read_wanted_state(params, stack)
        self.stacks.update(params["StackName"], wanted, disables_rollback=bool(params.get("DisableRollback")))
        return {"StackId": stack.stack_id}

    def _delete_stack(self, params: Params) -> dict[str, Any]:
        self.stacks.delete(params["StackName"], retained=params.get("RetainResources", []))
        return {}

    def _protect(self, params: Params) -> dict[str, Any]:
        stack = self.stacks.get(params["StackName"])
        stack.is_protected = bool(params["EnableTerminationProtection"])
        return {"StackId": stack.stack_id}

    def _describe_stacks(self, params: Params) -> dict[str, Any]:
        if name := params.get("StackName"):
            return {"Stacks": [views.stack(self.stacks.get(name))]}
        return {"Stacks": [views.stack(stack) for stack in self.stacks.all() if not stack.is_deleted]}

    def _list_stacks(self, params: Params) -> dict[str, Any]:
        wanted = params.get("StackStatusFilter")
        listed = [stack for stack in self.stacks.all() if not wanted or stack.status in wanted]
        return {"StackSummaries": [views.stack(stack) for stack in listed]}

    def _describe_resources(self, params: Params) -> dict[str, Any]:
        stack = (
            self.stacks.get(params["StackName"])
            if "StackName" in params
            else self._owner(params.get("PhysicalResourceId"))
        )
        # Unlike `resources`, `listed` also has those that a deletion or a rollback has deleted or retained.
        only = params.get("LogicalResourceId")
        resources = [resource for resource in stack.listed.values() if only in {None, resource.logical_id}]
        return {"StackResources": [views.resource(stack, resource) for resource in resources]}

    def _owner(self, physical_id: str | None) -> Stack:
        """Return the stack that has a resource."""
        for stack in self.stacks.all():
            if any(resource.physical_id == physical_id for resource in stack.resources.values()):
                return stack
        raise invalid(f"Stack for {physical_id} does not exist")

    def _describe_resource(self, params: Params) -> dict[str, Any]:
        stack = self.stacks.get(params["StackName"])
        resource = stack.listed.get(params["LogicalResourceId"])
        if resource is None:
            raise invalid(f"Resource {params['LogicalResourceId']} does not exist for stack {stack.name}")
        return {"StackResourceDetail": views.resource(stack, resource)}

    def _list_resources(self, params: Params) -> dict[str, Any]:
        stack = self.stacks.get(params["StackName"])
        return {"StackResourceSummaries": [views.resource(stack, resource) for resource in stack.listed.values()]}

    def _get_template(self, params: Params) -> dict[str, Any]:
        if "ChangeSetName" in params:
            return {"TemplateBody": self._change_set(params).wanted.template.body}
        wanted = self.stacks.get(params["StackName"]).wanted
        return {
            "TemplateBody": "{}" if wanted is None else wanted.template.body,
            "StagesAvailable": ["Original", "Processed"],
        }

    # --- change sets, exports

    def _create_change_set(self, params: Params) -> dict[str, Any]:
        stack = self.stacks.find(params["StackName"])
        change_set = self.stacks.create_change_set(
            params["ChangeSetName"],
            params["StackName"],
            self._read_wanted_state(params, stack),
            kind=params.get("ChangeSetType", "UPDATE"),
            description=params.get("Description"),
        )
        return {"Id": change_set.change_set_id, "StackId": change_set.stack.stack_id}

    def _change_set(self, params: Params) -> Any:
        return self.stacks.change_set(params["ChangeSetName"], params.get("StackName"))

    def _execute_change_set(self, params: Params) -> dict[str, Any]:
        on_failure = "DO_NOTHING" if params.get("DisableRollback") else "ROLLBACK"
        self.stacks.execute(self._change_set(params), on_failure=on_failure)
        return {}

    def _delete_change_set(self, params: Params) -> dict[str, Any]:
        """Delete a change set. Deleting one that does not exist succeeds, as on AWS."""
        change_set = self.stacks.find_change_set(params["ChangeSetName"], params.get("StackName"))
        if change_set is not None:
            del self.stacks.change_sets[change_set.change_set_id]
        return {}

    def _list_change_sets(self, params: Params) -> dict[str, Any]:
        stack = self.stacks.get(params["StackName"])
        change_sets = [change_set for change_set in self.stacks.change_sets.values() if change_set.stack is stack]
        return {"Summaries": [views.change_set(change_set) for change_set in change_sets]}

    def _list_imports(self, params: Params) -> dict[str, Any]:
        name = params["ExportName"]
        users = [stack.name for stack in self.stacks.all() if name in stack.imports and not stack.is_deleted]
        if not users:
            raise invalid(f"Export '{name}' is not imported by any stack.")
        return {"Imports": users}


def _refuse_throttled(template: Template) -> Template:
    """Return the template unchanged, unless it uses `Fn::GetStackOutput` so often that AWS would throttle it."""
    if (count := template.body.count("Fn::GetStackOutput")) >= limits.THROTTLED_LOOK_UPS:
        raise StackError(
            "Throttling", f"Rate exceeded: each of the {count} uses of Fn::GetStackOutput calls DescribeStacks"
        )
    return template
