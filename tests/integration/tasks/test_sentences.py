"""The real sentence encoders, from the Hugging Face hub, beside the library `sentence-transformers`."""

import json
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from safetensors import safe_open

from edgetrain import backbones
from edgetrain.errors import HubUnavailable
from edgetrain.tables import Columns, Text
from edgetrain.tasks.pretrained.table import MINILM, MULTILINGUAL

#: Written by `python -m tools.golden_sentences`.
GOLDEN = Path(__file__).with_name("sentence_transformers.safetensors")


@pytest.mark.parametrize("backbone", [MINILM, MULTILINGUAL], ids=lambda backbone: backbone.name)
def test_it_computes_what_sentence_transformers_does(backbone):
    try:
        backbone.read_files(print)
    except HubUnavailable as error:
        pytest.skip(str(error))
    with safe_open(GOLDEN, "numpy") as file:
        texts = json.loads(file.metadata()["texts"])
        wanted = file.get_tensor(backbone.name)
    columns = Columns(Text("text", buckets=0), tokenizer=backbones.tokenizer(backbone.name))
    x = columns.encode(pd.DataFrame({"text": texts}))
    assert x[-1, -1] >= 0, "the last text is long enough to be cut"
    found = getattr(backbones, backbone.name)(columns)(x)
    assert np.linalg.norm(found - wanted.astype(np.float32), axis=1).max() < 0.02
