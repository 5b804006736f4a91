"""DETR's first answer and memory in a new process of the shared endpoint: `python -m benchmarks.speed.cold_start`.

The process reads its models from an embedded cloud. It then alternates between DETR and the small detector,
and each has to be loaded only once.
"""

import json
import os
import re
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Final

import urllib3

from benchmarks.deployed import deployed_cloud
from edgetrain.cli.demos.photographs import read_sample
from edgetrain.cloud.connection import Connection
from edgetrain.common.reporter import SILENT
from edgetrain.sdk.deployment import Deployment
from training_jobs.serve import settings
from training_jobs.serve.reading import ATTRIBUTES_HEADER

HOST: Final = "127.0.0.1"
PASSES: Final = 3


def time_request(port: int, task: str) -> float:
    """Send a photograph, and return the seconds until its answer."""
    headers = {ATTRIBUTES_HEADER: f"task={task}", "Content-Type": "image/jpeg"}
    began = time.monotonic()
    reply = urllib3.request(
        "POST", f"http://{HOST}:{port}/invocations", body=read_sample("espresso"), headers=headers, timeout=60
    )
    if reply.status != 200:
        raise RuntimeError(reply.data.decode())
    return time.monotonic() - began


def measure(connection: Connection, bucket: str) -> str:
    """Start a serving process, and return its row of the table. The peak memory needs Linux."""
    with socket.create_server((HOST, 0)) as free:
        port = free.getsockname()[1]
    variables = {settings.BUCKET_VARIABLE: bucket, settings.HOST_VARIABLE: HOST, settings.PORT_VARIABLE: str(port)}
    environment = os.environ | connection.environment() | variables
    began = time.monotonic()
    with subprocess.Popen(
        [sys.executable, "-m", "training_jobs.serve"], env=environment, stdout=subprocess.PIPE, text=True
    ) as server:
        events = map(json.loads, server.stdout or ())
        try:
            next(event for event in events if event["event"] == "ready")
            ready = time.monotonic() - began
            first, _, later, _ = (time_request(port, task) for task in ("coco", "objects", "coco", "objects"))
            (peak_kb,) = re.findall(r"VmHWM:\s+(\d+)", Path(f"/proc/{server.pid}/status").read_text())
        finally:
            server.terminate()
        loads = [f"{event['task']} {event['megabytes']}" for event in events if event["event"] == "loaded"]
    return f"| {ready:.1f} | {first:.1f} | {later:.1f} | {int(peak_kb) // 1024} | {', '.join(loads)} |"


def main() -> None:
    """Print a row for each new process."""
    with tempfile.TemporaryDirectory() as folder, deployed_cloud(Path(folder)) as cloud:
        deployment = Deployment(lambda: cloud.connection, SILENT)
        if (failure := deployment.setup().coco_failure) is not None:
            raise RuntimeError(failure)
        deployment.models.promote("objects")
        print(
            "| start, s | first request, s | later request, s | peak memory, MB | loads, with their estimates in MB |"
        )
        print("| ---: | ---: | ---: | ---: | --- |")
        for _ in range(PASSES):
            print(measure(cloud.connection, deployment.outputs()["ModelsBucket"]))


if __name__ == "__main__":
    main()
