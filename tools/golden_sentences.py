"""Write what `sentence-transformers` computes for some texts: `python -m tools.golden_sentences`.

It needs `pip install sentence-transformers`, which Edgetrain does not.
`tests/integration/tasks/test_sentences.py` compares our encoders with it.
"""

import json
from pathlib import Path
from typing import Any, Final

import numpy as np
from safetensors.numpy import save_file

from edgetrain.tasks.pretrained.table import MINILM, MULTILINGUAL

FILE: Final = Path(__file__).parents[1] / "tests" / "integration" / "tasks" / "sentence_transformers.safetensors"
TEXTS: Final = (
    "I was charged twice for my card payment, and would like a refund.",
    "@desk WHY is gate B12 closed?!! 😡 #delayed",
    "Die Rechnung für März ist zu hoch.",
    "路由器从星期一开始就断线了。",
    "ERR-4012 0x7ffe [SEP] retry=3",
    "",
    " ".join(f"Pump {number} stopped at night, and started again by itself." for number in range(60)),
)


def main() -> None:
    from sentence_transformers import SentenceTransformer  # after Edgetrain, which turns off the hub's telemetry

    arrays = {}
    for backbone in (MINILM, MULTILINGUAL):
        weights: Any = backbone.weights
        encoder = SentenceTransformer(weights.repository, revision=weights.revision)
        arrays[backbone.name] = encoder.encode([*TEXTS], normalize_embeddings=True).astype(np.float16)
    save_file(arrays, FILE, {"texts": json.dumps(TEXTS)})


if __name__ == "__main__":
    main()
