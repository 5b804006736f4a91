"""Execute the tutorial's own blocks in an empty folder, with their own cloud."""

import re

from edgetrain.cli.cloud import stop_cloud
from tests.helpers.cloud.copies import copy_deployment
from tests.helpers.walkthroughs.page_reader import Reader


def test_a_reader_trains_with_two_hospitals(tmp_path) -> None:
    copy_deployment(tmp_path / "cloud")
    reader = Reader.of("hospitals.md", tmp_path, tmp_path / "cloud")
    try:
        printed = "\n".join(reader.follow(instead={"up --detach": "up --detach --port 0"}).values())
    finally:
        reader.run("kill $(cat servers) || true")  # they still run if a command has failed
        stop_cloud(tmp_path / "cloud")
    assert "The mask keeper is the operator's own" in printed
    assert "The privacy budget of south goes from epsilon 0 to 4.24 of 6." in printed
    assert "sites: south (budget: epsilon 4.24 of 6 is spent" in printed
    # The model has about 96 %, the noise a deviation of three points, and the commoner class 63 %.
    assert float(re.search(r"run first: 25 rounds.*accuracy ([\d.]+) with noise", printed)[1]) > 0.75
    assert re.search(r"sent first, round 25: update [0-9a-f]{12} of", printed)
    # lifelines and statsmodels give these figures for the pooled rows.
    assert re.search(r"365 +920 +238 +0.794 +0.770 to 0.817", printed)
    assert re.search(r"treatment=drug vs control +-0.409 +0.0597 +0.664 +0.591 +0.747", printed)
    assert re.search(r"female +192 +78.6 %", printed)
    assert "Site east takes part in trial, bleeding." in printed
    assert (reader.folder / "east" / "model" / "coefficients.csv").read_text().startswith("term,estimate,std_error,")
