"""The pooled script of `benchmarks.accuracy.sentences`: ONNX Runtime with the published encoder, and scikit-learn.

It reads `train.csv` and `test.csv`, and writes `peer.json` and the test texts' embeddings, `peer.npy`.
"""

import json
import time
from pathlib import Path
from typing import Any, Final

import numpy as np
import onnxruntime  # noqa: TID251 (the benchmark has turned its telemetry off)
import pandas as pd
from huggingface_hub import hf_hub_download
from sklearn.linear_model import LogisticRegression
from tokenizers import Padding, Tokenizer, Truncation

REPOSITORY: Final = "Xenova/all-MiniLM-L6-v2"
REVISION: Final = "751bff37182d3f1213fa05d7196b954e230abad9"
BATCH: Final = 32


def encode(texts: list[str], tokenizer: Any, session: Any) -> Any:
    """Return embeddings of length 1. Texts of similar length share a batch, as in sentence-transformers."""
    order = np.argsort([*map(len, texts)])
    x = np.empty((len(texts), 384), np.float32)
    for rows in np.split(order, range(BATCH, len(order), BATCH)):
        batch = tokenizer.encode_batch([texts[row] for row in rows], padding=Padding(), truncation=Truncation(256))
        ids = np.array([one.ids for one in batch])
        mask = np.array([one.attention_mask for one in batch])
        tokens = session.run(None, {"input_ids": ids, "attention_mask": mask, "token_type_ids": 0 * ids})[0]
        x[rows] = (tokens * mask[..., None]).sum(1)
    return x / np.linalg.norm(x, axis=1, keepdims=True)


def main() -> None:
    """Train and test."""
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = 1
    session = onnxruntime.InferenceSession(hf_hub_download(REPOSITORY, "onnx/model.onnx", revision=REVISION), options)
    tokenizer = Tokenizer.from_file(hf_hub_download(REPOSITORY, "tokenizer.json", revision=REVISION)).compile()
    train, test = (pd.read_csv(f"{name}.csv", keep_default_na=False) for name in ("train", "test"))
    # Many classes need a weak penalty, and few noisy ones a stronger one.
    model = LogisticRegression(C=100 if train["label"].nunique() > 10 else 3, max_iter=1000)
    model.fit(encode([*train["text"]], tokenizer, session), train["label"])
    began = time.process_time()
    x = encode([*test["text"]], tokenizer, session)
    seconds = time.process_time() - began
    np.save("peer.npy", x)
    Path("peer.json").write_text(json.dumps({"accuracy": model.score(x, test["label"]), "seconds": seconds}))


if __name__ == "__main__":
    main()
