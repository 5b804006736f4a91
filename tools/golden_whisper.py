"""Write what Transformers' own Whisper-tiny computes for a noisy whistle: `python -m tools.golden_whisper`.

It needs `pip install torch transformers`, which Edgetrain does not.
`tests/integration/tasks/test_whisper.py` compares our network with it.
"""

from pathlib import Path
from typing import Any, Final

import numpy as np
import torch
from safetensors.numpy import save_file

from edgetrain.inputs.audio.spec import RATE
from edgetrain.tasks.pretrained.table import WHISPER

FILE: Final = Path(__file__).parents[1] / "tests" / "integration" / "tasks" / "whisper_by_transformers.safetensors"


def main() -> None:
    import transformers  # after Edgetrain, which turns off the telemetry of the hub's client

    def compute_log_mel(samples: Any) -> Any:
        extract = transformers.WhisperFeatureExtractor()
        return extract(samples, sampling_rate=RATE, max_length=len(samples), return_tensors="pt").input_features

    times = np.arange(RATE // 2) / RATE
    sound = np.sin(2 * np.pi * times * (200 + 7000 * times)) + times**4 * np.random.default_rng(0).normal(
        size=len(times)
    )
    sound -= sound.mean()
    # Our spectrogram is the original's at the gain where its peak is 1.25.
    sound *= 100 ** (1.25 - float(compute_log_mel(sound).max()))
    log_mel = compute_log_mel(sound)

    weights: Any = WHISPER.weights
    encoder = transformers.WhisperModel.from_pretrained(weights.repository, revision=weights.revision).encoder.eval()
    encoder.config.max_source_positions = steps = log_mel.shape[2] // 2
    encoder.embed_positions = torch.nn.Embedding.from_pretrained(encoder.embed_positions.weight[:steps])
    encoder.layers = encoder.layers[:2]
    with torch.no_grad():
        features = encoder(log_mel).last_hidden_state.mean(1).numpy()
    arrays = {"sound": sound[None], "log_mel": log_mel.mT.numpy(), "features": features}
    save_file({name: np.ascontiguousarray(values, np.float32) for name, values in arrays.items()}, FILE)


if __name__ == "__main__":
    main()
