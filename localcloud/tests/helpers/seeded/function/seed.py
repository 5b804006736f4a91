"""The function of the custom resource. It records each request in a bucket that outlives the stack."""

import json
import signal
import time
from typing import Any

import boto3
from botocore.exceptions import ClientError


def on_event(event: dict[str, Any], _context: Any) -> dict[str, Any]:
    signal.signal(signal.SIGALRM, signal.default_int_handler)  # only the main thread may
    properties = event["ResourceProperties"]
    stacks = boto3.client("cloudformation")
    s3 = boto3.client("s3")
    denials = set()
    while True:
        try:
            status = stacks.describe_stacks(StackName=event["StackId"])["Stacks"][0]["StackStatus"]
            break
        except ClientError as error:
            denials.add(error.response["Error"]["Code"])
            time.sleep(0.2)
    entry = [event["RequestType"], properties["Text"], status, sorted(denials)]
    s3.put_object(Bucket=properties["Buckets"]["Journal"], Key=str(time.time_ns()), Body=json.dumps(entry).encode())
    s3.put_object(Bucket=properties["Buckets"]["Emptied"], Key="seed", Body=properties["Text"].encode())
    return {"PhysicalResourceId": properties["Text"], "Data": {"Written": properties["Text"] + properties["Copies"]}}
