"""`edgetrain simulate`."""

import numpy as np


def test_simulate_keeps_the_seed_of_its_input_and_prints_the_imports_notes_once(edgetrain_, tmp_path):
    np.savez(tmp_path / "door.npz", x=np.zeros((10, 64)), y=np.arange(10))
    (tmp_path / "notes.pdf").touch()
    given = '{"task": "digits", "rounds": 2, "seed": 7}'
    outcome = edgetrain_("simulate", "--input", "-", "--steps", "1", "--npz", str(tmp_path), "--json", stdin=given)
    assert outcome.code == 0, outcome.stderr
    assert (outcome.document["input"]["seed"], outcome.document["client"]["steps"]) == (7, 1)
    assert outcome.stderr.count("notes.pdf") == 1
