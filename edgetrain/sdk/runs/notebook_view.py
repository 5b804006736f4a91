"""A finished run as a short piece of HTML, for notebooks."""

from edgetrain.common.text.brevity import is_round_shown
from edgetrain.common.text.figures import counted, format_metric, spell_metric
from edgetrain.contracts.metrics import means_words
from edgetrain.federated.privacy.conditions import list_caveats
from edgetrain.sdk.runs.documents import RunDocument
from edgetrain.server.reports.baselines import build_section
from edgetrain.server.reports.markup import element, table


def format_result(run: RunDocument) -> str:
    """Return the verdict, some rounds and the baselines.

    The classes keep Jupyter from taking dollar signs for formulas.
    """
    last = run.rounds[-1]
    verdict = run.model.verdict
    names = [*last.metrics]
    rows = [
        [one.round, *(format_metric(name, one.metrics[name]) if name in one.metrics else "-" for name in names)]
        for one in run.rounds
        if is_round_shown(one.round, last.round)
    ]
    sentences = [*(verdict.sentences() if verdict else ()), *list_caveats(run.privacy)]
    caption = "Test metrics by round" + means_words(names, last.client_means)
    return element(
        "div",
        element("h2", f"Run {run.run_id}: {counted(len(run.rounds), 'round')}"),
        [element("p", sentence) for sentence in sentences],
        table(caption, ["round", *map(spell_metric, names)], rows) if names else None,
        build_section(run.baselines),
        class_="tex2jax_ignore mathjax_ignore",
    )
