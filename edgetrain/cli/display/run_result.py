"""Describe the result of a successful run: its model and scores, its privacy, and what the user can do next.

`show_result` prints all of it after a run was followed. `edgetrain runs show` and `edgetrain simulate` use single
sentences. A function that returns None has nothing to say about this run.

`document` is the run as `--json` prints it: its `input`, its finished `rounds` and its published `model`. A model's
`verdict` says how good it is, and its `promotion` whether it became the live version. `console.result` prints a result,
and `console.note` a remark. Every start of the command line imports this module, so other packages are imported only
inside the functions that need them.
"""

from typing import TYPE_CHECKING

from edgetrain.cli import console
from edgetrain.cli.display import scores
from edgetrain.cli.display.coefficients import show_coefficients
from edgetrain.cli.display.rounds import absence_remarks, personal_score
from edgetrain.cli.display.verdicts import note_verdict, show_evaluation

if TYPE_CHECKING:
    from edgetrain.documents.runs import RunDocument


def show_result(document: "RunDocument | None", *, as_json: bool) -> None:
    """Print the result of a successful run. Nothing is printed without a document, as when the run was not found."""
    if document is None:
        return
    if as_json:
        console.emit(document)
        return
    # A run without rounds only measures a version, and publishes no model.
    if document.evaluation is not None:
        show_evaluation(document.evaluation)
        return
    show_coefficients(document.model.coefficients)
    console.result(closing_words(document))
    note_privacy(document)
    remarks = (
        measured_words(document),
        advise_measuring(document),
        few_devices(document),
        describe_capped_updates(document),
    )
    for remark in filter(None, remarks):
        console.note(remark)
    model = document.model
    note_verdict(model.verdict)
    if (promotion := model.promotion) is not None:
        console.result(promotion.words(model.version))
        already_printed = () if model.verdict is None else model.verdict.sentences()
        # `audience` says who can query a live version that comes from sites or from a private run.
        for remark in filter(None, (promotion.warning, promotion.audience)):
            if remark not in already_printed:
                console.note(remark)
        # The reason of a version that needs a person ends with its command. A rejected one has no `obstacle`.
        if promotion.obstacle == "failed":
            console.note(f"To promote it anyway: `edgetrain models promote {model.task} --version {model.version}`.")
        elif not promotion.is_promoted and promotion.obstacle is None:
            command = f"`edgetrain models promote {model.task} --version {model.version} --force`"
            console.note(f"To promote it anyway: {command}.")
    console.note(f"Download the model with `edgetrain models download {model.task} --version {model.version}`.")
    # A learner, such as boosted trees, reports its settings in the same field as a task's own trainer does.
    has_trainer = document.trainer_settings is not None and "learner" not in document.trainer_settings
    # A roll-out is not suggested for a trainer's version, which needs the trainer's file, nor for a version whose
    # promotion was refused.
    if document.input.sites:
        console.note(f"Each site's owner can save it with `edgetrain site model {document.run_id} --save DIR`.")
    elif document.input.devices and not has_trainer and (promotion is None or promotion.is_promoted):
        console.note(f"Next: `edgetrain models rollout {model.task} {model.version}`")


def closing_words(document: "RunDocument", *, is_simulated: bool = False) -> str:
    """Describe the result of a successful run in one sentence: its rounds, its model, its scores and its epsilon."""
    from edgetrain.models.detection.baselines import worse_than_constant
    from edgetrain.models.evaluation.assessments import name_main_score

    count = len(document.rounds)
    rounds = f"{count} round{'' if count == 1 else 's'}"
    table = document.model.coefficients
    # A regression's `rounds` are only a limit.
    if table is not None and table.status == "converged":
        rounds = f"converged in {rounds}"
    elif table is not None and table.status == "separated":
        rounds = f"separation found in {rounds}"
    elif count < document.input.rounds:
        # If the model's record does not say why the run ended early, the input and the last metrics show it.
        target = document.input.target
        # Sites and devices measure a model one round later, so the round before the last may have reached it.
        reached = target is not None and any(target.reached_by(round_.metrics) for round_ in document.rounds[-2:])
        has_budget = document.input.budget_dollars is not None
        why = "another round would exceed the budget" if has_budget and not reached else "target reached"
        rounds += f" of {document.input.rounds} ({document.model.stopped_because or why})"
    if table is not None and table.status == "unfinished":
        rounds += ", not converged"
    # The deviation is that of the noise which sites have added to the metrics. `client_means` names the metrics that
    # are only means of the clients' own values.
    deviation = document.rounds[-1].metrics_deviation if count else None
    scored = scores.listed(document.model.metrics or {}, deviation, document.model.client_means or ())
    if (verdict := document.model.verdict) is not None and (new := verdict.new_clients) is not None:
        name = name_main_score(new)
        scored = f"new clients: {scores.listed({name: new.scores[name]}, None, ())}; known clients: {scored}"
    model = f"model {document.model.task} version {document.model.version}"
    private = spent_privacy(document)
    result = f"run {document.run_id}: {rounds}, {model}"
    if scored:
        result += f" ({scored})"
    if private:
        result += f", {private}"
    personal = personal_words(document, is_simulated=is_simulated)
    return "; ".join(filter(None, [result, personal, worse_than_constant(document.model.metrics or {})]))


def measured_words(document: "RunDocument") -> str | None:
    """Say on how many examples devices have measured the run's published model, or why it has no metrics.

    Returns None if the metrics are not those of devices, as with a test set in the cloud.
    """
    published = document.rounds[: document.model.round]
    last = published[-1] if published else None
    # `reported` is what sites or devices have measured, whereas `metrics` may also come from the cloud's test set.
    if last is None or last.reported is None:
        return None
    if not last.metrics:
        why = last.reported.why
        return f"The model of round {last.round} has no metrics: {why}." if why else why
    if last.metrics != last.reported.metrics or not last.reported.devices:
        return None
    count = len(last.reported.devices)
    devices = "1 device has" if count == 1 else f"{count:,} devices have"
    return f"The metrics are of {last.reported.examples:,} examples that {devices} held out."


def advise_measuring(document: "RunDocument") -> str | None:
    """Return how to measure the model of a private run on devices, if it has no metrics."""
    run_input = document.input
    model = document.model
    is_private = run_input.privacy is not None or run_input.example_privacy is not None
    if model.metrics or run_input.sites or not (run_input.devices and is_private):
        return None
    return (
        "A private run asks devices for no metrics. Measure the model on labelled files that you may see: "
        f"`edgetrain evaluate {model.task} --version {model.version} --data DIR`."
    )


def few_devices(document: "RunDocument") -> str | None:
    """Return a sentence about the rounds that got fewer updates from devices than they wanted, or None."""
    from edgetrain.contracts.rounds import is_remote

    came = {round_.round: sum(is_remote(update.kind) for update in round_.updates) for round_ in document.rounds}
    short = [round_ for round_ in document.rounds if came[round_.round] < round_.devices_wanted]
    if not short:
        return None
    worst = min(short, key=lambda round_: came[round_.round])
    names = "".join(f", and {remark}" for remark in absence_remarks(short))
    return (
        f"Fewer devices came than wanted in {len(short)} of {len(came)} rounds: {came[worst.round]} of "
        f"{worst.devices_wanted} in round {worst.round}{names}. With --min-devices, such a round ends the run."
    )


def describe_capped_updates(document: "RunDocument") -> str | None:
    """Return a sentence if `max_device_examples` has capped the weight of a device in the last round."""
    cap = document.input.max_device_examples
    updates = document.rounds[-1].updates if document.rounds else ()
    # A device with more examples counts with exactly the cap, so equality is the only sign of it.
    if not any(update.kind == "device" and update.num_examples == cap for update in updates):
        return None
    return f"A device counts for at most {cap:,} examples (use --max-device-examples to change it)."


def personal_words(document: "RunDocument", *, is_simulated: bool = False) -> str | None:
    """Say how good the clients' personal models are, why they were not measured, or where to get them.

    Returns None if the run has no personal models.
    """
    if not document.rounds:
        return None
    # There are two kinds. With `client.is_personal`, the strategy trains a model for each client in the rounds. With
    # only `input.personal`, each client makes one from the final model.
    if not document.client.is_personal:
        return _locate_personal_models(document, is_simulated=is_simulated) if document.input.personal else None
    if (score := personal_score(document.rounds[-1])) is not None:
        name, personal_mean, global_mean = score
        both = (
            f"{scores.shown(name, personal_mean)} with their own models "
            f"and {scores.shown(name, global_mean)} with the global one"
        )
        return f"on the clients' own test sets, {name} {both}"
    if document.input.privacy is not None:
        return "the clients' own models are not measured, because no noise would hide them"
    if document.input.sites:
        return "no site shares own_metrics: each finds those of its own model in `edgetrain site log`"
    return (
        "the clients' own models are not measured, because no client has a test set here (`edgetrain data hold-out`, "
        "or --test-share)"
    )


def _locate_personal_models(document: "RunDocument", *, is_simulated: bool) -> str:
    """Return where the clients of a run with `personal` get their models."""
    if document.input.sites:
        return f"each site saves its personal model with `edgetrain site model {document.run_id}`"
    if not document.input.functions:
        return "a device makes its personal model with `edgetrain device run --personal`"
    if is_simulated:
        return "a saved simulation has the personal models beside its folder, in one whose name ends with -clients"
    version = "" if document.model.version is None else f" --version {document.model.version}"
    return f"`edgetrain models download {document.model.task}{version} --client NAME` makes a client's personal model"


def spent_privacy(document: "RunDocument") -> str | None:
    """Describe the privacy loss of a private run's last model. For other runs, return None."""
    from edgetrain.federated.privacy.conditions import DECLARED, describe_example_epsilon, describe_privacy_loss

    if document.input.example_privacy is not None and document.rounds:
        epsilon = document.rounds[-1].example_epsilon
        delta = document.input.example_privacy.delta
        # `DECLARED` is the condition of a trainer that adds the noise itself, whose epsilon rests on its own statement.
        return describe_example_epsilon(epsilon, delta, is_declared=DECLARED in document.privacy)
    settings = document.input.privacy
    if settings is None or not document.rounds:
        return None
    last = document.rounds[-1]
    if last.privacy_loss is None:
        # `document.privacy` lists the conditions on which the epsilon rests. The one named "counts" is broken if the
        # run's origins are unknown, so that it has only its own epsilon. Otherwise no epsilon holds.
        has_own = any(condition.name == "counts" and condition.state != "holds" for condition in document.privacy)
        return f"epsilon {last.epsilon or 0:.3g} at delta {settings.delta:g}" if has_own else "no epsilon"
    description = describe_privacy_loss(last.privacy_loss)
    # `privacy_loss` includes the task and the base versions, whereas `epsilon` covers only this run's rounds.
    if last.privacy_loss.epsilon > (last.epsilon or 0):
        description += f"; this run alone has {last.epsilon:.3g}"
    return description


def note_privacy(document: "RunDocument") -> None:
    """Say what a private run has left out or added noise to, and what its epsilon does not cover."""
    from edgetrain.federated.privacy.conditions import list_caveats

    for remark in list_caveats(document.privacy):
        console.note(remark)
