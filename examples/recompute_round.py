"""Recompute every round's model from the objects in RunsBucket, bit for bit, without Edgetrain's code.

    eval "$(edgetrain env)"                      # only for the embedded cloud
    edgetrain runs show RUN --json | python examples/recompute_round.py

Needs boto3, NumPy and safetensors. An update d of a client with n examples becomes the integers rint(n d 2^f),
which are added. From their mean, the run's strategy computes a step in float64 (docs/reference/run-input.md
has the equations). The next model is the previous one plus that step, rounded once to float32.
The program prints a line for each round, and exits with 1 if a published model differs.
For robust rules and fedmuon, use `edgetrain verify`.
"""

import hashlib
import json
import sys

import boto3
import numpy as np
from safetensors.numpy import load

INTEGERS = np.frompyfunc(int, 1, 1)
MEANS = ("fedavg", "fedprox", "fedavgm", "fedadagrad", "fedadam", "fedyogi")


def next_tensor(
    strategy: dict, eta: float, g: np.ndarray, mean: np.ndarray, memory: dict[str, np.ndarray | float]
) -> np.ndarray:
    """Return one tensor of the next model. `memory` is the strategy's state for it, which this changes."""
    if strategy["name"] in ("fedavg", "fedprox"):
        return (g + eta * mean).astype(np.float32)
    if strategy["name"] == "fedavgm":
        memory["m"] = strategy["momentum"] * memory.get("m", 0.0) + mean
        return (g + eta * memory["m"]).astype(np.float32)
    beta, tau, square = strategy["beta_1"], strategy["tau"], mean * mean
    m, v = beta * memory.get("m", 0.0) + (1 - beta) * mean, memory.get("v", tau * tau)
    if strategy["name"] == "fedadagrad":
        v = v + square
    elif strategy["name"] == "fedadam":
        v = strategy["beta_2"] * v + (1 - strategy["beta_2"]) * square
    else:  # fedyogi
        v = v - (1 - strategy["beta_2"]) * square * np.sign(v - square)
    memory["m"], memory["v"] = m, v
    return (g + eta * m / (np.sqrt(v) + tau)).astype(np.float32)


def main() -> int:
    """Check the run on standard input."""
    run = json.load(sys.stdin)
    if run["input"]["strategy"]["name"] not in MEANS:
        raise SystemExit(
            f"the run's strategy is {run['input']['strategy']['name']}: expected one of {', '.join(MEANS)}"
        )
    if "learner" in (run.get("trainer_settings") or {}):
        raise SystemExit("the run's updates are a learner's sums: `edgetrain verify` recomputes its models")
    if run["input"].get("secure_aggregation"):
        raise SystemExit("the run's updates are masked: `edgetrain verify` adds them, and takes their masks away")
    s3 = boto3.client("s3")

    def read(key: str, sha256: str, **version: str) -> dict[str, np.ndarray]:
        body = s3.get_object(Bucket=run["runs_bucket"], Key=key, **version)["Body"].read()
        if hashlib.sha256(body).hexdigest() != sha256:
            raise SystemExit(f"{key}: the stored bytes do not have the recorded SHA-256")
        return load(body)

    wrong, memories = 0, {}
    strategy, plain = run["input"]["strategy"], {"name": "fedavg"}  # moving means and variances are only averaged
    for recorded in run["rounds"]:
        base = read(recorded["global_key"], recorded["global_sha256"])
        made = read(recorded["next_global_key"], recorded["next_global_sha256"])
        fraction = 2.0 ** recorded["number_format"]["fraction_bits"]
        total = {name: np.zeros(tensor.shape, np.int64) for name, tensor in base.items()}
        weight = 0
        for update in recorded["updates"]:
            n = update["num_examples"] if strategy["weighting"] == "examples" else 1
            weight += n
            for name, d in read(update["key"], update["sha256"], VersionId=update["version_id"]).items():
                added = np.rint(n * d.astype(np.float64) * fraction)
                # Variances of large data are beyond int64: Python's integers have any length.
                total[name] = total[name] + (INTEGERS(added) if name in run["statistics"] else added.astype(np.int64))
        same = all(
            np.array_equal(
                made[name],
                next_tensor(
                    plain if name in run["statistics"] else strategy,
                    1.0 if name in run["statistics"] else recorded["server_learning_rate"],
                    g,
                    total[name].astype(np.float64) / (weight * fraction),
                    memories.setdefault(name, {}),
                ),
            )
            for name, g in base.items()
        )
        wrong += not same
        print(
            f"round {recorded['round']}: {len(recorded['updates'])} updates, "
            f"{'the same bits' if same else 'ANOTHER MODEL'}"
        )
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
