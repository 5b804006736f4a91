"""Measure the cost of authorising a request: `python -m benchmarks.speed.authorise`.

A function's session puts and gets small objects through the HTTP front, in this process and without a socket,
alternately with and without authorisation. Its role has as many statements as a step's. Prints CPU time per request.
"""

import argparse
import json
import statistics
import tempfile
import time
from pathlib import Path
from typing import Any

from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from localcloud.durable import Store
from localcloud.front import Front
from localcloud.iam.composed import Iam
from localcloud.iam.iam_api import IamApi
from localcloud.loopback import Loopback, environ_of
from localcloud.moto_app import MotoApplication
from localcloud.s3 import S3Api
from localcloud.wsgi import call

BUCKET = "runs"
SERVICE = "lambda.amazonaws.com"
STATEMENTS = 12


def make_fronts(folder: Path) -> tuple[Front, Front, S3SigV4Auth]:
    """Return a front with authorisation and one without, and the signer of a role's session."""
    moto = MotoApplication()
    iam = Iam(lambda _: None)
    fronts = Front(moto, b"{}", iam.authoriser), Front(moto, b"{}")
    s3 = S3Api(moto, folder / "objects", Store(folder))
    for front in fronts:
        front.serve("s3", s3)
        front.serve("iam", IamApi(moto))
    clients = Loopback(fronts[0])
    clients.client("s3").create_bucket(Bucket=BUCKET)
    role = clients.client("iam").create_role(RoleName="step", AssumeRolePolicyDocument=document(trust()))["Role"]["Arn"]
    clients.client("iam").put_role_policy(RoleName="step", PolicyName="Grants", PolicyDocument=document(*grants()))
    clients.client("s3").put_bucket_policy(Bucket=BUCKET, Policy=document(*denials()))
    session = iam.authoriser.session_for_service(role, SERVICE, "benchmark", 3600)
    return *fronts, S3SigV4Auth(Credentials(session.access_key, session.secret_key, session.token), "s3", "us-east-1")


def document(*statements: dict[str, Any]) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


def trust() -> dict[str, Any]:
    return {"Effect": "Allow", "Principal": {"Service": SERVICE}, "Action": "sts:AssumeRole"}


def grants() -> list[dict[str, Any]]:
    """Return grants, half for getting and half for putting; only the last of each matches."""
    arns = [f"arn:aws:s3:::{BUCKET}/{folder}/*/*.json" for folder in ("a", "b", "c", "d", "e", "runs")]
    actions = ("s3:GetObject", "s3:PutObject")
    return [{"Effect": "Allow", "Action": action, "Resource": arn} for arn in arns for action in actions][:STATEMENTS]


def denials() -> list[dict[str, Any]]:
    """Return the denials of Edgetrain's bucket policies."""
    condition = {"Null": {"s3:if-none-match": "true"}, "Bool": {"s3:ObjectCreationOperation": "true"}}
    about = {"Effect": "Deny", "Principal": {"AWS": "*"}, "Resource": f"arn:aws:s3:::{BUCKET}/*"}
    return [
        {**about, "Action": "s3:*", "Condition": {"Bool": {"aws:SecureTransport": "false"}}},
        {**about, "Action": "s3:PutObject", "Condition": condition},
    ]


def request(method: str, key: str, signer: S3SigV4Auth) -> dict[str, Any]:
    """Return a request in the server's format."""
    body, headers = (b"body", {"If-None-Match": "*"}) if method == "PUT" else (b"", {})
    signed = AWSRequest(method, f"http://127.0.0.1:4566/{BUCKET}/{key}", headers, body)
    signer.add_auth(signed)
    return environ_of(signed.prepare())


def measure(front: Front, method: str, keys: list[str], signer: S3SigV4Auth) -> float:
    """Return the CPU time per request in milliseconds."""
    requests = [request(method, key, signer) for key in keys]
    began = time.process_time()
    statuses = {call(front, http_request).status for http_request in requests}
    spent = time.process_time() - began
    if statuses != {200}:
        raise SystemExit(f"{method} was answered {statuses}: expected 200")
    return spent / len(keys) * 1000


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--requests", type=int, default=300, help="in each turn (default 300)")
    parser.add_argument("--turns", type=int, default=7, help="of which the median counts (default 7)")
    parser.add_argument("--json", action="store_true", help="one line of JSON")
    options = parser.parse_args()
    times: dict[str, list[float]] = {}
    with tempfile.TemporaryDirectory() as folder:
        guarded, free, signer = make_fronts(Path(folder))
        for turn in range(options.turns):
            for name, front in (("guarded", guarded), ("free", free)):
                keys = [f"runs/{name}{turn}/{number}.json" for number in range(options.requests)]
                for method in ("PUT", "GET"):
                    times.setdefault(f"{method} {name}", []).append(measure(front, method, keys, signer))
    report = {}
    for method in ("PUT", "GET"):
        costs = {name: statistics.median(times[f"{method} {name}"]) for name in ("guarded", "free")}
        report[method] = {
            "guarded_ms": round(costs["guarded"], 4),
            "free_ms": round(costs["free"], 4),
            "guard_ms": round(costs["guarded"] - costs["free"], 4),
            "ratio": round(costs["guarded"] / costs["free"], 3),
        }
    if options.json:
        print(json.dumps(report))
        return
    for method, cost in report.items():
        print(f"{method}: {cost['free_ms']} ms without the guard, {cost['guard_ms']} ms more with it")


if __name__ == "__main__":
    main()
