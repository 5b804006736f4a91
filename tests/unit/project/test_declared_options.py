"""Every entrance takes each declared reading option, and gives it the same meaning.

The cases come from the declarations, so a new option is tested without a line here.
"""

import json
from dataclasses import asdict
from types import SimpleNamespace

import pytest
import typer

from edgetrain import DataOptions
from edgetrain.arguments import keywords
from edgetrain.cli.app import app
from edgetrain.clients.shared.data import open_owner_folder
from edgetrain.common.options import flag, list_types
from edgetrain.common.reading_options import CHOICES, DECLARATIONS, ReadingOptions
from edgetrain.common.text.option_groups import NOTATION, QUERY_READING
from edgetrain.contracts import SiteData
from edgetrain.datasets.from_options import open_named_data
from edgetrain.errors import UsageError
from edgetrain.inputs.logs.spec import LOGS
from edgetrain.inputs.tables.reading import Reading
from edgetrain.inputs.tables.spec import TABLES
from edgetrain.server.api.predictions.make_predictions import make_predictions
from tools import options as generator
from training_jobs.serve.reading import parse_options

COMMANDS = ("simulate", "data import", "train", "evaluate", "predict", "tasks new", "tasks update")
KEYWORDS = ("PredictOptions", "EvaluateOptions", "ImportOptions", "SimulateOptions", "UpdateOptions")


def list_values(name):
    """Return values of an option that differ from leaving it out."""
    if name in CHOICES:
        return CHOICES[name]
    first_type = list_types(ReadingOptions.__annotations__[name])[0]
    return [{bool: True, int: 3, float: 0.5, str: "x", list[str]: ["x", "y"]}[first_type]]


def as_setting(name, value):
    return ("header", False) if name == "no_header" else (name, value)


def list_flags(words):
    command = typer.main.get_command(app)
    for word in words.split():
        command = command.get_command(None, word)
    return {spelling for parameter in command.params for spelling in parameter.opts}


CASES = [(name, value) for name in DECLARATIONS for value in list_values(name)]


def test_the_generated_classes_are_current():
    for file, source in generator.make_sources().items():
        assert file.read_text(encoding="utf-8") == source, "run `make generate`"


@pytest.mark.parametrize(("words", "names"), [*((one, DECLARATIONS) for one in COMMANDS), ("device run", NOTATION)])
def test_commands_take_the_options(words, names):
    assert {flag(name) for name in names} <= list_flags(words)


@pytest.mark.parametrize("name", KEYWORDS)
def test_type_checkers_know_the_options(name):
    assert DECLARATIONS.keys() <= getattr(keywords, name).__annotations__.keys()


@pytest.mark.parametrize("kind", [TABLES, LOGS], ids=lambda kind: kind.name)
def test_the_readers_of_tables_and_logs_accept_the_options(kind):
    tables = kind.get_format("csv")
    assert DECLARATIONS.keys() <= {*tables.options} & {*kind.reading_options}
    assert {as_setting(name, None)[0] for name in DECLARATIONS} <= {*tables.policy_settings}


def test_each_value_reaches_the_readers_with_a_meaning_of_its_own():
    readings = [Reading.from_options(ReadingOptions(**{name: value})) for name, value in CASES]
    ignored = [case for case, reading in zip(CASES, readings, strict=True) if reading == Reading()]
    assert not ignored, "pass the option on in `Reading.from_options`"
    assert len({*map(repr, readings)}) == len(CASES)


@pytest.mark.parametrize(("name", "value"), CASES)
def test_an_import_and_a_policy_read_alike(tmp_path, name, value):
    imported = open_named_data(DataOptions(csv=tmp_path, **{name: value}))
    at_site = open_owner_folder(tmp_path, SiteData.model_validate(dict([as_setting(name, value)])), "north")
    assert at_site.options.tables.reading == imported.options.tables.reading != Reading()


@pytest.mark.parametrize(("name", "value"), [case for case in CASES if case[0] in QUERY_READING])
def test_a_query_reaches_the_endpoint_with_the_same_meaning(name, value):
    sent = {}

    def predict(*_, notation, **__):
        sent.update(notation)
        return SimpleNamespace(body=b"{}", version=None)

    request = SimpleNamespace(query=f"task=t&{name}={value}", body=b"a,b", headers={"content-type": "text/csv"})
    make_predictions(SimpleNamespace(predict=predict), request)
    assert sent == {name: value}
    assert parse_options(f"{name}={value}").reading == Reading.from_options(DataOptions(**{name: value}))


@pytest.mark.parametrize("name", CHOICES)
def test_another_choice_is_refused_by_name(name):
    with pytest.raises(UsageError, match=f"^{name} is 'other': expected {CHOICES[name][0]} or "):
        Reading.from_options(DataOptions(**{name: "other"}))


def test_options_that_are_not_given_add_nothing_to_a_data_sets_id():
    """The id covers each value of a `Reading` that is neither None nor empty."""
    reading = Reading.from_options(DataOptions(header=False, no_header=False))
    assert {name: value for name, value in asdict(reading).items() if value not in (None, (), {})} == {}


@pytest.mark.parametrize(
    "stored",
    [
        '{"test_share":0.2,"test_last":false,"missing":[],"ignore_column":[],"describe_anyway":[]}',
        '{"format":"csv","test_share":0.2,"test_last":false,"time_column":"t","rate":"3","encoding":"x","header":false,'
        '"missing":["-9"],"totals":"skip","date_order":"day-first","decimal_mark":"comma","ignore_column":["a"],'
        '"describe_anyway":[],"rename_columns":{"a":"b"}}',
    ],
)
def test_stored_settings_keep_their_bytes(stored):
    assert SiteData.model_validate(json.loads(stored)).model_dump_json() == stored


@pytest.mark.parametrize("name", CHOICES)
def test_false_is_no_choice(name):
    with pytest.raises(UsageError, match=f"{name} is False: expected "):
        Reading.from_options(ReadingOptions(**{name: False}))
