"""Run `edgetrain device run` on its defaults for two days, and print what the second has used: `python -m ... FOLDER`.

Only the clock, the network and the model's arithmetic are replaced.
The device shares counts of 20 columns during a roll-out's stages.
"""

import json
import math
import os
import runpy
import sys
import threading
import time
from collections import Counter
from pathlib import Path

DAY = 86_400
ROWS = 50


def main(folder):
    skipped = [0.0]
    real_time = time.time
    real_monotonic = time.monotonic
    real_wait = threading.Event.wait
    time.time = lambda: real_time() + skipped[0]  # before the imports, which keep these functions
    time.monotonic = lambda: real_monotonic() + skipped[0]

    import numpy as np
    import pytest

    from edgetrain import keys
    from edgetrain.cli import console
    from edgetrain.clients.device import http
    from edgetrain.clients.device.enrolling import join
    from edgetrain.contracts.devices import StagePlan
    from edgetrain.models.inference.made_up_inputs import make_self_test
    from edgetrain.server.operations.watch_fleet import watch_fleet
    from edgetrain.tables import Columns, Number
    from tests.helpers.fakes.devices import API, Deployment
    from tests.helpers.fakes.predictors import spec_for, use_matrices

    use_matrices(pytest.MonkeyPatch())
    cloud = Deployment(now=time.time())
    rng = np.random.default_rng(0)
    used = Counter()
    join(folder, API, cloud.code(), cloud)
    columns = Columns(*(Number(f"sensor_{at}", mean=5.0123, deviation=1.123) for at in range(20)))
    spec = spec_for((20,), ("worn", "fine"), table_columns=columns.to_json())
    model = json.dumps([[0, 0.01]] * 20).encode()
    files = {
        keys.SPEC_FILE: spec.model_dump_json().encode(),
        keys.MODEL_FILE: model,
        keys.SELF_TEST_FILE: make_self_test(model, spec),
    }
    cloud.rollouts.roll_out(cloud.versions.publish("objects", 1, files), 100)
    reading, writing = os.pipe()
    os.dup2(reading, 0)
    os.write(writing, f"{','.join(columns.names)}\n".encode())
    answered = threading.Semaphore(0)
    put_item = cloud.table.put_item
    fed = [-1]

    def meter_write(**asked):
        item = asked["Item"]
        partition = item["PK"]["S"].partition("#")[0]
        units = math.ceil(len(item["body"]["S"]) / 1024)
        used["parts"] += partition == "COUNTS"
        used["writes"] += units * {"COUNTS": 2, "WATCHES": 1, "SOURCES": 1}.get(partition, 0)  # a part is deleted, too
        put_item(**asked)

    def skip_pause(event, seconds=None):
        if threading.current_thread().name != "api" or seconds is None:
            return real_wait(event, seconds)
        if skipped[0] == 0:
            plan = StagePlan(percents=(98, 99, 100), wait_seconds=DAY)
            cloud.rollouts.roll_out(cloud.versions.publish("objects", 2, files), 100, plan=plan)
        if fed[0] < (period := skipped[0] // 600):  # enough for a part with each report
            fed[0] = period
            os.write(
                writing,
                "".join(",".join(map(str, row)) + "\n" for row in rng.normal(5, 1, (ROWS, 20)).round(2)).encode(),
            )
            assert all(answered.acquire(timeout=60) for _ in range(ROWS))
            watch_fleet(cloud.devices, cloud.versions, cloud.measures, cloud.clock())
        if skipped[0] < DAY:
            used.clear()
            cloud.asked.clear()
        elif skipped[0] >= 2 * DAY:
            print(  # noqa: T201
                json.dumps(
                    {**used, "requests": len(cloud.asked), "is_staged": cloud.devices.rollout("objects").is_staged}
                ),
                flush=True,
            )
            os._exit(0)
        skipped[0] += seconds
        cloud.now = time.time()
        return False

    cloud.table.put_item = meter_write
    threading.Event.wait = skip_pause
    http.UrllibHttp = lambda: cloud
    console.emit_line = lambda _: answered.release()
    os.fsync = lambda _: None
    sys.argv = [
        "edgetrain",
        "device",
        "run",
        "--task",
        "objects",
        "--folder",
        str(folder),
        "--input",
        "-",
        "--share-counts",
    ]
    runpy.run_module("edgetrain.cli", run_name="__main__")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
