"""A task's name is read from the text of its file, which is not executed."""

import pytest

from edgetrain.tasks.files.stated_names import stated_name


@pytest.mark.parametrize(
    ("source", "name"),
    [
        ("model = 1", "net"),
        ("name = 'wind'\nclass Own(keras.Layer):\n    name = 'own'\ndef model():\n    name = 'inner'", "wind"),
        ("name = 'a' + 'b'\nmodel = 1", None),
        ("if True:\n    name = 'wind'\nmodel = 1", None),
        ("from sizes import *\nmodel = 1", None),
        ("def model():\n    global name", None),
        ("class Mine(Task): ...\nmodel = 1", None),
        ("name = 'no id'\nmodel = 1", None),
        ("", None),
    ],
)
def test_a_name_is_read_from_the_text_only_if_there_is_no_doubt(tmp_path, source, name):
    file = tmp_path / "net.py"
    file.write_text(f"import keras\n{source}")
    assert stated_name(file) == name
