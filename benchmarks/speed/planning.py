"""Compare planned with recorded runs in an embedded cloud: seconds, bytes and dollars.

`python -m benchmarks.speed.planning`

A first run warms up the cloud. Then each of several sizes is planned from the runs before it, and executed.
"""

import argparse
import json
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any, Final

from edgetrain.cli.cloud import deploy_application
from edgetrain.cli.demos.federation import fresh_cloud
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.federation import Federation, connect
from edgetrain.server.history.reading import read_facts
from edgetrain.server.reports.costs import bytes_out_of_clients, cost_of
from edgetrain.server.reports.planning import durations

TASK: Final = "digits"
CLIENTS: Final = (10, 10, 20, 5, 40)


def main() -> None:
    """Print the ratios."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as scratch, fresh_cloud(Path(scratch) / "cloud") as running:
        deploy_application(running.endpoint, only=("EdgetrainFederated",))
        data_dir = ("--data-dir", str(Path(scratch) / "cloud"))
        _command("data", "import", "--task", TASK, "--clients", str(max(CLIENTS)), *data_dir)
        federation = connect(Connection.embedded(running.endpoint))
        rows = [
            _compared(federation, number, clients, options.rounds, data_dir) for number, clients in enumerate(CLIENTS)
        ][1:]
    if options.json:
        print(json.dumps(rows))
        return
    for row in rows:
        print(
            "{clients} clients: seconds {seconds:.2f}, bytes {bytes:.2f}, dollars {dollars:.2f} of recorded".format(
                **row
            )
        )


def _compared(
    federation: Federation, number: int, clients: int, rounds: int, data_dir: tuple[str, str]
) -> dict[str, Any]:
    """Plan a run and execute it. Return the planned values relative to the recorded ones."""
    options = ("--task", TASK, "--rounds", str(rounds), "--clients-per-round", str(clients), *data_dir, "--json")
    planned = json.loads(_command("plan", *options))
    run_id = f"run-{number}"
    _command("federate", *options, "--run-id", run_id)
    facts = read_facts(federation, run_id)
    return {
        "clients": clients,
        "seconds": planned["seconds"] / sum(duration.seconds for duration in durations(facts.rounds)),
        "bytes": planned["update_bytes"] / bytes_out_of_clients(facts.rounds),
        "dollars": planned["dollars"] / cost_of(facts).dollars,
    }


def _command(*words: str) -> str:
    return subprocess.run(
        [str(Path(sys.executable).with_name("edgetrain")), *words], stdout=subprocess.PIPE, text=True, check=True
    ).stdout


if __name__ == "__main__":
    main()
