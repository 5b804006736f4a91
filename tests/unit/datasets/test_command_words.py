"""Options are written back as the manual teaches them."""

from edgetrain import DataOptions
from edgetrain.datasets.command_words import format_options


def test_a_folder_of_any_format_is_written_as_data(tmp_path):
    options = DataOptions(files=tmp_path, label_column="death")
    assert format_options(options) == ["--data", "DIR", "--label-column", "death"]
