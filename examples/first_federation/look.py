"""List the objects of round 1 of the run `first`."""

import json
import subprocess

import boto3

bucket = json.loads(subprocess.check_output(["edgetrain", "outputs", "--json"]))["RunsBucket"]
pages = boto3.client("s3").list_objects_v2(Bucket=bucket, Prefix="runs/first/rounds/00001/")
for stored in pages["Contents"]:
    print(f"{stored['Size']:>9,}", stored["Key"])
