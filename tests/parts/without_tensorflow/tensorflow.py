"""Takes TensorFlow's place in the logic parts and their child processes, so that they stay quick.

`except Exception` hides no `fail`.
"""

import pytest

pytest.fail(
    "a test of logic imports TensorFlow or Keras: give it the mark `tensorflow`. "
    "If the import is at the top of the file, write `pytestmark = pytest.mark.tensorflow` there"
)
