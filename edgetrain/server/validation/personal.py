"""Check a run with `personal`, choose its settings, and tell its user where the personal models are made.

After such a run, each client takes a *local step*: it picks the best of the shared model, that model trained further on
its own examples, and a model trained alone. It needs test examples of its own to choose.

A run's clients are sites, devices, or *imported clients*, whose data are in the deployment. `RunInput.functions` is the
number of imported clients in a round, because Lambda functions train them.
"""

from collections.abc import Iterator

from edgetrain.contracts import ClientSettings, DataIndex, RunInput, RunRecord, TaskSpec
from edgetrain.errors import InvalidRunInput


def check_held_out_examples(wanted: RunInput, index: DataIndex, *, is_simulated: bool) -> None:
    """Raise `InvalidRunInput` if imported clients are to choose personal models, and none has examples to choose on."""
    if not wanted.personal or not wanted.functions or index.client_tests:
        return
    remedy = "let the clients hold some out with --test-share, in place of a separate test set"
    if not is_simulated:
        remedy = f"import the data with --test-share, or run `edgetrain data hold-out --task {wanted.task}`"
    raise InvalidRunInput(
        f"personal (--personal): a client chooses its model on its own test examples, and no client has any: {remedy}"
    )


def choose_personal_settings(run: RunRecord, spec: TaskSpec) -> ClientSettings:
    """Return the settings with which a client trains a network further after the run.

    They are the run's, unless those were chosen for a server's optimizer or for noise. Then they are the task's.
    """
    # `has_table_defaults` marks a generated network for tables, whose own settings train well without a server.
    if spec.has_table_defaults or run.input.strategy.has_server_optimizer or run.input.example_privacy is not None:
        return spec.client
    return run.client


def describe_personal_models(wanted: RunInput, index: DataIndex) -> Iterator[str]:
    """Yield what a user should know about personal models at the start of a run."""
    if not wanted.personal:
        return
    if wanted.sites:
        yield ("Each site makes its personal model after the last round.")
    elif wanted.devices:
        yield (
            "--personal does not reach devices and browsers. A device makes its own model with "
            "`edgetrain device run --personal`."
        )
    # `test_row_clients` is set if the test set consists of whole clients, which do not train.
    if wanted.functions and index.test_row_clients:
        yield (
            "Only the test clients get personal models, as new clients would. "
            "The others have no test examples to choose one on: --test-share gives them some."
        )
    if wanted.privacy is not None or wanted.example_privacy is not None:
        yield "Epsilon does not cover personal models, which have no noise: give each one only to its client."
