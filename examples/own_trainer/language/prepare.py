"""Download the base model, and give the most talkative speakers of a play a folder each:
python prepare.py PLAYS.txt [SPEAKERS].
"""

import os
import sys
from collections import defaultdict
from pathlib import Path

os.environ.setdefault("HF_HUB_DISABLE_TELEMETRY", "1")

from transformers import AutoModelForCausalLM, AutoTokenizer

for part in (AutoModelForCausalLM, AutoTokenizer):
    part.from_pretrained("distilbert/distilgpt2").save_pretrained(Path(__file__).parent / "base")

speeches = defaultdict(list)
for paragraph in Path(sys.argv[1]).read_text(encoding="utf-8").split("\n\n"):
    speaker, _, speech = paragraph.strip().partition(":\n")
    speeches[speaker].append(speech)

count = int(sys.argv[2]) if sys.argv[2:] else 4
for speaker in sorted(speeches, key=lambda name: -sum(map(len, speeches[name])))[:count]:
    first_test = len(speeches[speaker]) * 9 // 10
    for split, own in {"train": speeches[speaker][:first_test], "test": speeches[speaker][first_test:]}.items():
        (folder := Path("speakers", speaker.title(), split)).mkdir(parents=True, exist_ok=True)
        (folder / "speeches.txt").write_text("\n\n".join(own), encoding="utf-8")
