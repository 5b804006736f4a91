"""Execute the tutorial's own blocks with four device processes,
and a cloud of their own that restarts during a stage.
"""

import json
import re
import socket
import time

import psutil

from edgetrain.cloud.connection import Connection
from edgetrain.deployment import process
from tests.helpers.walkthroughs.page_reader import Reader

STAGES = "edgetrain models rollout pumps {} --stages 25,100 --wait 20s --follow"
BAD = STAGES.format(3) + ' --yes || echo "exit code $?"'


def test_a_fleet_notices_a_change_mends_it_and_stops_a_bad_version(tmp_path):
    reader = Reader.of("unattended.md", tmp_path, tmp_path / "cloud")
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    outputs = []
    rollouts = []
    pumps = []

    def keep_rollout(output):
        outputs.append(output)
        rollouts.extend(json.loads(reader.run("edgetrain devices list --json"))["rollouts"])

    def wait_for_return(output):
        keep_rollout(output)
        wait_for_metric("WatchFleetHalted")
        reader.run("""until [ "$(edgetrain devices list | grep -cE 'pumps +2 +2 ')" = 4 ]; do sleep 3; done""")

    def keep_pumps(_):
        shells = [psutil.Process(int(pid)) for pid in (reader.folder / "pids").read_text().split()]
        pumps.extend(child for shell in shells for child in shell.children(recursive=True))

    def wait_for_metric(name):
        metrics = Connection.embedded(f"http://127.0.0.1:{port}").client("cloudwatch").get_paginator("list_metrics")
        deadline = time.monotonic() + 120
        while name not in metrics.paginate(Namespace="EdgetrainEdge").search("Metrics[].MetricName"):
            assert time.monotonic() < deadline, f"no metric {name} feeds its alarm"
            time.sleep(1)

    try:
        printed = reader.follow(
            instead={"--detach": f"--detach --port {port}", "& done": "& echo $! >> pids; done"},
            after={
                "edgetrain models rollout pumps 1": keep_pumps,
                "edgetrain devices list": lambda _: wait_for_metric("WatchFleetAlarming"),
                "edgetrain schedule pumps --now": keep_rollout,
                "edgetrain up --detach --no-web --no-deploy": keep_rollout,
                BAD: wait_for_return,
            },
        )
    finally:
        (reader.folder / "stop").touch()
        for left in psutil.wait_procs(pumps, timeout=60)[1]:
            left.kill()
        process.stop(tmp_path / "cloud")

    everything = "\n".join([*outputs, *printed.values()])
    shown = "".join(re.findall(r"^```text\n(.*?)^```$", reader.text, re.M | re.S)).splitlines()
    assert [line for line in shown if not re.search(".*".join(map(re.escape, line.split("…"))), everything)] == []
    begun, restarted, complete, halted = rollouts
    assert [(one["sequence"], one["stages"]["is_complete"]) for one in (begun, restarted, complete)] == [
        (2, False),
        (2, False),
        (2, True),
    ]
    assert (halted["state"], halted["stages"]["index"], halted["previous_version"]) == ("HALTED", 0, 2)
    answers = [[*map(json.loads, file.read_text().splitlines())] for file in reader.folder.glob("pump-?.jsonl")]
    assert sum(any(one["version"] == 3 for one in pump) for pump in answers) == halted["chosen"]
    for pump in answers:  # 30 % of the readings are those of a worn pump
        old, new = ([one["label"] for one in pump if one["version"] == version][-500:] for version in (1, 2))
        assert old.count("worn") > 450
        assert 100 < new.count("worn") < 200
