"""Execute the tutorial's own blocks, in order, in an empty folder, with the session's cloud."""

import json
import re

from tests.helpers.walkthroughs.page_reader import Reader

ANSWER = "edgetrain device run --task wear --folder pump-7 --input {} --once"


def test_a_reader_takes_a_model_from_version_1_to_3_and_back(cloud, tmp_path):
    reader = Reader.of("versions.md", tmp_path, cloud.data_dir)
    answers = []

    def keep_answers(output):
        lines = [json.loads(line) for line in output.splitlines() if line.startswith("{")]
        answers.extend((line["version"], line["label"]) for line in lines)

    printed = reader.follow(
        left_out=("edgetrain up ", "edgetrain down "),
        after={ANSWER.format(name): keep_answers for name in ("now.csv", "without-sensor.csv")},
    )
    assert answers == [(1, "ok"), (2, "leak"), (2, "leak"), (3, "leak"), (2, "leak")]
    everything = "\n".join(printed.values())
    shown = "".join(re.findall(r"^```text\n(.*?)^```$", reader.text, re.M | re.S)).splitlines()
    assert {line for line in shown if line not in everything} == {"…"}
    assert "version 2 was promoted" in everything
    assert "Version 3 is better than version 2" in printed["edgetrain evaluate wear --version 3 --version 2"]
    assert re.search(r"pump-7 .* wear +2 +2 +unhealthy", printed["edgetrain devices list"])
    assert "version 2 is live" in printed["edgetrain models promote wear --version 2 --yes"]
