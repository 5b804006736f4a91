"""A generated task learns a number that no single row of a log shows."""

import numpy as np
import pandas as pd

import edgetrain
from edgetrain.cli.display.run_result import closing_words


def record_vibration(speeds, rate, seed):
    """Return two seconds of a machine's noisy vibration at each speed, in revolutions per minute."""
    rpm = np.repeat(speeds, 2 * rate)
    wave = np.sin(2 * np.pi * rpm.cumsum() / 60 / rate) + np.random.default_rng(seed).normal(0, 0.1, len(rpm))
    return pd.DataFrame({"time": np.arange(len(rpm)) * 1000 / rate, "shake": wave, "rpm": rpm})


def test_a_machines_speed_is_learned_and_found_in_a_log_with_another_rate(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    speeds = np.random.default_rng(0).uniform(1000, 4000, (3, 30))
    logs = {f"pump-{at}": record_vibration(own, 500, at) for at, own in enumerate(speeds)}
    result = edgetrain.simulate("speed", data=logs, label_column="rpm", window="600ms", save="model")
    new = result.verdict.new_clients
    assert new.clients == 3
    assert new.scores["r2_score"] > 0.9
    assert "For new clients, a single client's model scores" in result.baselines.conclusion
    assert "(new clients: " in closing_words(result.run)
    assert "for new clients; for known ones" in repr(result)
    logs["pump-0"].assign(shake=lambda log: log.shake / 9.81).to_csv("small.csv", index=False)
    assert any("check the unit" in note for note in edgetrain.evaluate("model", "small.csv").notes)
    for speed in (1500, 3300):
        answers = result.predict(record_vibration([speed], 800, 9).drop(columns="rpm"))
        assert (answers.starts, answers.ends[0]) == ((0, 300, 600, 900, 1200), 600)
        np.testing.assert_allclose(answers.values, speed, rtol=0.05)
