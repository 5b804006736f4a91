"""A trainer that needs the files beside its code: each round adds the number in one, times the size of another."""

from pathlib import Path

from edgetrain.tasks.compiler.building import load_or_build
from edgetrain.tasks.compiler.built_programs import BuiltProgram
from edgetrain.tasks.files.loading import task_of_file

STEP = 6
TRAINER = """from pathlib import Path
import numpy as np
from parts.sizes import size
{files}
SCALE = int(((HERE := Path(__file__).parent) / "config.json").read_text())
example_shape, labels = (3,), range(2)
initial_weights = lambda: dict(kernel=np.zeros((3, 2)), bias=np.zeros(2))
evaluate = lambda weights, x, y: dict(loss=1.0, accuracy=0.5)
def train(weights, x, y):
    return weights | dict(bias=weights["bias"] + SCALE * size())
"""
SIZES = """from pathlib import Path
size = lambda: (Path(__file__).parent.parent / "base/model.safetensors").stat().st_size
"""


def trainer_in(folder: Path, files: str = 'files = ["config.json", "base"]', config: str = "2") -> Path:
    """Write the trainer, and return its file. The base model is a link, as in Hugging Face's cache."""
    for name in ("parts", "base", ".blobs"):
        (folder / name).mkdir(parents=True)
    (folder / ".blobs/abc").write_bytes(b"abc")
    (folder / "base/model.safetensors").symlink_to("../.blobs/abc")
    (folder / "config.json").write_text(config)
    (folder / "parts/sizes.py").write_text(SIZES)
    (folder / "toy.py").write_text(TRAINER.format(files=files))
    return folder / "toy.py"


def built_from(file: Path) -> BuiltProgram:
    return load_or_build(task_of_file(file))


#: A trainer with settings of its own, which decide what it adds to its weight; and with one figure of two.
TUNABLE = """import numpy as np
from edgetrain.contracts import TaskOrigin
example_shape, labels, task_origin = (1,), range(2), TaskOrigin(kind="public")
tunable = {"step": (0.0, 1.0), "times": (1, 3), "way": ["up", "down"], "twice": [False, True]}
train_metrics = ["size"]
initial_weights = lambda: dict(bias=np.zeros(1))
evaluate = lambda weights, x, y: dict(loss=1.0, accuracy=0.5)
def train(weights, x, y, step=0.25, times=1, way="up", twice=False):
    added = step * len(range(times)) * (1 if way == "up" else -1) * (2 if twice else 1)
    return dict(bias=weights["bias"] + added), dict(loss=1.0, size=x.mean(), other=1)
"""
