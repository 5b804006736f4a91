"""A finished run as a short piece of HTML, for notebooks.

Jupyter shows it for a simulation's `Result` (`sdk/runs/results.py`). The *verdict* says in words how good the model is.
The *baselines* are the models with which it is compared, such as one that was trained on the pooled data. `element` and
`table` build HTML, as for a run's report.
"""

from edgetrain.common.text.figures import counted
from edgetrain.contracts.metrics import means_words
from edgetrain.documents.runs import RunDocument
from edgetrain.federated.privacy.conditions import list_caveats
from edgetrain.models.scoring.metric_words import format_metric, spell_metric
from edgetrain.runs.shown_rounds import is_round_shown
from edgetrain.server.reports import coefficients
from edgetrain.server.reports.baselines import build_section
from edgetrain.server.reports.markup import element, table


def format_result(run: RunDocument) -> str:
    """Return HTML with the verdict, the caveats on privacy, the metrics of some rounds, and the baselines."""
    last = run.rounds[-1]
    verdict = run.model.verdict
    names = [*last.metrics]
    # The last round decides the columns. Of a long run, `is_round_shown` selects rounds at even intervals.
    rows = [
        [one.round, *(format_metric(name, one.metrics[name]) if name in one.metrics else "-" for name in names)]
        for one in run.rounds
        if is_round_shown(one.round, last.round)
    ]
    sentences = [*(verdict.sentences() if verdict else ()), *list_caveats(run.privacy)]
    # `means_words` adds a remark on the metrics that are means of the clients' own values.
    caption = "Test metrics by round" + means_words(names, last.client_means)
    return element(
        "div",
        element("h2", f"Run {run.run_id}: {counted(len(run.rounds), 'round')}"),
        [element("p", sentence) for sentence in sentences],
        coefficients.build_section(run.model.coefficients, has_plot=False),
        table(caption, ["round", *map(spell_metric, names)], rows) if names else None,
        build_section(run.baselines),
        # These CSS classes keep Jupyter from taking dollar signs for formulas.
        class_="tex2jax_ignore mathjax_ignore",
    )
