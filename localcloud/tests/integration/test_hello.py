"""Deploy the example application with `python -m localcloud up`, as a user of the CDK does."""

import json
import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import boto3
import pytest
import urllib3

from localcloud import process
from localcloud.application import deployed
from localcloud.tests.helpers.waiting import eventually

EXAMPLE = Path(__file__).parents[2] / "examples" / "hello"


#: The assembly that `up` synthesised. Deploying it again saves several seconds.
ASSEMBLY = ".localcloud/cdk.out"


class Hello:
    """The application in a separate folder, controlled through the command line only."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.outputs: dict[str, str] = {}
        self._environment = {n: value for n, value in os.environ.items() if not n.startswith(("AWS_", "CDK_"))}

    def run(self, *arguments: str) -> str:
        command = [sys.executable, "-m", "localcloud", *arguments]
        done = subprocess.run(command, cwd=self.folder, env=self._environment, stdout=subprocess.PIPE, text=True)
        assert done.returncode == 0
        return done.stdout

    def up(self, *arguments: str) -> None:
        lines = self.run("up", "--detach", "--port", "0", *arguments).splitlines()
        self.outputs = dict(line.strip().split(": ", 1) for line in lines if ": " in line)

    def client(self, service: str):
        keys = {"aws_access_key_id": "anybody", "aws_secret_access_key": "anything"}
        return boto3.client(service, endpoint_url=self.outputs["endpoint"], region_name="us-east-1", **keys)

    def greet(self, *names: str) -> list:
        """Return the state machine's output."""
        machines = self.client("stepfunctions")
        started = machines.start_execution(
            stateMachineArn=self.outputs["StateMachineArn"], input=json.dumps({"names": names})
        )
        arn = started["executionArn"]
        eventually(lambda: machines.describe_execution(executionArn=arn)["status"] != "RUNNING", "the execution ends")
        ended = machines.describe_execution(executionArn=arn)
        assert ended["status"] == "SUCCEEDED", ended
        return json.loads(ended["output"])

    def ask(self, name: str) -> tuple[int, dict]:
        """Return status and body of `GET /greetings/{name}`."""
        reply = urllib3.request("GET", f"{self.outputs['ApiUrl']}/greetings/{name}")
        return reply.status, reply.json()


@pytest.fixture(scope="module")
def hello(tmp_path_factory):
    hello = Hello(tmp_path_factory.mktemp("hello") / "project")
    shutil.copytree(EXAMPLE, hello.folder)
    try:
        hello.up()
        yield hello
    finally:
        hello.run("down")


def test_it_answers(hello):
    assert hello.greet("Ada", "Grace") == [
        {"greeting": "Hello, Ada!", "times": 1},
        {"greeting": "Hello, Grace!", "times": 1},
    ]
    assert hello.ask("Ada") == (200, {"name": "Ada", "times": 1})
    assert hello.ask("Alan") == (404, {"message": "Nobody has greeted Alan yet"})


def test_its_data_survive_a_kill(hello):
    hello.greet("Edsger")
    pid = json.loads((hello.folder / ".localcloud" / "cloud.pid").read_text())["pid"]
    os.kill(pid, signal.SIGKILL)
    hello.up("--app", ASSEMBLY)
    assert hello.ask("Edsger") == (200, {"name": "Edsger", "times": 1})
    assert hello.greet("Edsger") == [{"greeting": "Hello, Edsger!", "times": 2}]


def test_a_fixture_has_its_own_cloud(hello, tmp_path):
    """`deployed` starts a separate cloud, here with an existing assembly."""
    hello.greet("Ada")
    (tmp_path / "cdk.json").write_text(json.dumps({"app": str(hello.folder / ASSEMBLY)}))
    with deployed(tmp_path, tmp_path / "cloud") as application:
        url = application.outputs["Hello"]["ApiUrl"]
        assert urllib3.request("GET", f"{url}/greetings/Ada").status == 404
        (table,) = application.client("dynamodb").list_tables()["TableNames"]
        application.client("dynamodb").put_item(TableName=table, Item={"name": {"S": "Ada"}, "times": {"N": "7"}})
        assert urllib3.request("GET", f"{url}/greetings/Ada").json() == {"name": "Ada", "times": 7}
    assert process.status(tmp_path / "cloud") is None


def test_a_function_has_only_its_grants(hello):
    """A change of the code reaches the running cloud. The function's role has no permission to delete."""
    hello.greet("Barbara")
    handler = hello.folder / "functions" / "count" / "handler.py"
    handler.write_text(handler.read_text().replace("table.get_item(", "table.delete_item("))
    hello.up()
    status, _ = hello.ask("Barbara")
    assert status == 500
    functions = hello.client("lambda")
    (name,) = (f["FunctionName"] for f in functions.list_functions()["Functions"] if "Count" in f["FunctionName"])
    event = json.dumps({"pathParameters": {"name": "Barbara"}})
    failed = json.load(functions.invoke(FunctionName=name, Payload=event)["Payload"])
    assert "is not authorized to perform: dynamodb:DeleteItem on resource" in failed["errorMessage"]
    assert hello.greet("Barbara") == [{"greeting": "Hello, Barbara!", "times": 2}]
