"""Deploy a custom resource with the CDK's `Provider`, update it, restart the cloud, and delete the stack."""

import json
import sys
from pathlib import Path

from localcloud.application import Application, deployed

APP = Path(__file__).parents[1] / "helpers" / "seeded" / "app.py"


def read_journal(application: Application) -> list:
    s3 = application.client("s3")
    bucket = application.outputs["Seeded"]["JournalName"]
    keys = [listed["Key"] for listed in s3.list_objects_v2(Bucket=bucket)["Contents"]]
    return [json.load(s3.get_object(Bucket=bucket, Key=key)["Body"]) for key in keys]


def test_the_life_of_a_custom_resource(tmp_path):
    (tmp_path / "cdk.json").write_text(json.dumps({"app": f'"{sys.executable}" "{APP}"'}))
    with deployed(tmp_path, tmp_path / "cloud") as application:
        assert application.outputs["Seeded"]["Written"] == "first2"
    with deployed(tmp_path, tmp_path / "cloud", context={"text": "second"}) as application:
        outputs = application.outputs["Seeded"]
        assert application.cloud.failures == ()
        assert outputs["Written"] == "second2"
        stacks = application.client("cloudformation")
        stacks.delete_stack(StackName="Seeded")
        stacks.get_waiter("stack_delete_complete").wait(StackName="Seeded", WaiterConfig={"Delay": 1})
        assert read_journal(application) == [
            ["Create", "first", "CREATE_IN_PROGRESS", ["AccessDenied"]],
            ["Update", "second", "UPDATE_IN_PROGRESS", []],
            ["Delete", "first", "UPDATE_COMPLETE_CLEANUP_IN_PROGRESS", []],
            ["Delete", "second", "DELETE_IN_PROGRESS", []],
        ]
        buckets = {bucket["Name"] for bucket in application.client("s3").list_buckets()["Buckets"]}
        assert outputs["EmptiedName"] not in buckets
