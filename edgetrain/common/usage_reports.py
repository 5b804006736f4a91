"""Keep other libraries from reporting their use to their makers."""

import os
from typing import Final

#: ONNX Runtime; Hugging Face's hub client, which `timm` and `transformers` use; Flower.
#: They read these when they are imported.
OPT_OUTS: Final = {"ORT_DISABLE_TELEMETRY": "1", "HF_HUB_DISABLE_TELEMETRY": "1", "FLWR_TELEMETRY_ENABLED": "0"}


def disable_usage_reports() -> None:
    """Set each variable of `OPT_OUTS` that the user has not set, for this process and those that it starts.

    Importing Edgetrain calls this, because converters, task files and trainers import these libraries by themselves.
    """
    os.environ.update({name: value for name, value in OPT_OUTS.items() if not os.environ.get(name)})
