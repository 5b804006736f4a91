"""The code of docs/python.md runs as one script, without a `__main__` guard."""

import re

from tests.helpers.walkthroughs.page_reader import Reader


def test_the_page(tmp_path):
    reader = Reader.of("../python.md", tmp_path, tmp_path / "cloud")
    simulation, deployed, checked = re.findall(r"^```python\n(.*?)^```$", reader.page.read_text(), re.M | re.S)
    (reader.folder / "page.py").write_text(
        f'{simulation}edgetrain.up(stacks=["EdgetrainFederated"])\n{deployed}{checked}'
    )
    try:
        reader.run("python page.py")
    finally:
        reader.run("edgetrain down")
    assert (reader.folder / "rounds.png").is_file()
    assert (reader.folder / "model" / "model.tflite").is_file()
