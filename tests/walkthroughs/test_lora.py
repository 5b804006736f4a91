"""Execute the tutorial's own blocks in an empty folder, without a cloud."""

import re

from safetensors.numpy import load_file

from tests.helpers.walkthroughs.page_reader import Reader


def test_a_reader_adapts_a_model_and_sends_only_the_adapters(tmp_path) -> None:
    reader = Reader.of("fine_tuning.md", tmp_path, tmp_path / "no-cloud", section="Adapt a network with LoRA")
    pretrained, shown, simulated = reader.follow(instead={"--rounds 5": "--rounds 5 --out run"}).values()
    before = float(re.search(r"^slanted: ([\d.]+)%", pretrained, re.MULTILINE)[1])
    after = float(re.findall(r"^round .* accuracy ([\d.]+) %", simulated, re.MULTILINE)[-1])
    assert before < 60 < 85 < after
    update = load_file(next((reader.folder / "run").rglob("updates/*.safetensors")))
    sent = sum(tensor.size for tensor in update.values())
    for line in (f"{sent:,} parameters (25.6 kB)", f"{64 * 256 + 256 * 256:,} parameters of frozen layers"):
        assert line in shown
        assert line in reader.text
