"""The steps of the model, as an operator takes them in Python, by a command and on the page."""

from dataclasses import dataclass

from playwright.sync_api import Locator, Page, expect

from edgetrain.sdk.deployment import Deployment
from tests.helpers.cloud.shell import Shell
from tests.helpers.task_life.model import Step

RUN_MS = 180_000


@dataclass(frozen=True)
class Entrances:
    """The task's fleet has the task's name, and each device that name followed by its own."""

    task: str
    deployment: Deployment
    shell: Shell
    tab: Page
    url: str

    def take(self, step: Step, entrance: str) -> None:
        {"python": self._call, "command": self._type, "page": self._click}[entrance](step)

    def _call(self, step: Step) -> None:
        task, deployment = self.task, self.deployment
        match step:
            case ("train", (devices,)):
                deployment.federate(task, rounds=1, devices=devices).wait()
            case ("promote", (version,)):
                deployment.models.promote(task, version, force=True)
            case ("roll_out" | "roll_out_to_some", (version, percent)):
                deployment.models.rollout(task, version, percent=percent, force=True)
            case ("roll_back", _):
                deployment.models.rollback(task)
            case ("schedule", _):
                deployment.schedules.set(task, every="7d", monthly_dollars=5)
            case ("pause" | "resume" as action, _):
                getattr(deployment.schedules, action)(task)
            case ("suspend_fleet" | "restore_fleet" as action, _):
                getattr(deployment.devices, action.removesuffix("_fleet"))(task, fleet=True)
            case (action, (name,)):
                getattr(deployment.devices, action)(f"{task}-{name}")

    def _type(self, step: Step) -> None:
        task = self.task
        match step:
            case ("train", (devices,)):
                line = f"federate --task {task} --rounds 1 --devices {devices}"
            case ("promote", (version,)):
                line = f"models promote {task} --version {version} --force"
            case ("roll_out" | "roll_out_to_some", (version, percent)):
                line = f"models rollout {task} {version} --percent {percent} --force"
            case ("roll_back", _):
                line = f"models rollback {task}"
            case ("schedule", _):
                line = f"schedule {task} --every 7d --monthly-dollars 5"
            case ("pause" | "resume" as action, _):
                line = f"schedule {task} --{action}"
            case ("suspend_fleet" | "restore_fleet" as action, _):
                line = f"devices {action.removesuffix('_fleet')} {task} --fleet"
            case (action, (name,)):
                line = f"devices {action} {task}-{name}"
        self.shell.run(*line.split())

    def _click(self, step: Step) -> None:
        tab = self.tab
        match step:
            case ("train", _):
                self._open("runs/new")
                tab.get_by_label("Rounds", exact=True).fill("1")
                tab.locator("#estimate:not([aria-busy])").wait_for()
                self._confirm(self._ask("Start"))
                expect(tab.locator("#run-status")).to_contain_text("version", timeout=RUN_MS)
            case ("promote", (version,)):
                self._open("versions")
                self._confirm(self._ask(f"Promote: version {version}"))
                expect(tab.locator("#models-status")).to_contain_text("The endpoint serves", timeout=RUN_MS)
            case ("roll_out" | "roll_out_to_some", (version, percent)):
                self._open("versions")
                dialog = self._ask(f"Roll out: version {version}")
                dialog.get_by_label("Per cent of the devices").fill(str(percent))
                self._confirm(dialog)
            case ("roll_back", _):
                self._open("versions")
                self._confirm(self._ask("Roll back devices"))
            case ("schedule", _):
                self._open("versions")
                self._confirm(self._ask("Set a schedule"))
            case ("pause" | "resume" as action, _):
                self._open("versions")
                self._press(f"{action.title()}: scheduled retraining")
                expect(tab.locator("#schedule-status")).to_contain_text(f"is {action}d")
            case ("suspend_fleet" | "restore_fleet" as action, _):
                self._open("clients")
                dialog = self._ask(f"Manage fleet {self.task}")
                dialog.get_by_role("combobox").select_option(label=action.removesuffix("_fleet").title())
                self._confirm(dialog)
            case ("revoke", (name,)):
                self._open("clients")
                dialog = self._ask(f"Revoke {self.task}-{name}")
                dialog.get_by_role("textbox").fill(f"{self.task}-{name}")
                self._confirm(dialog)
            case (action, (name,)):
                self._open("clients")
                self._press(f"{action.title()} {self.task}-{name}")
                expect(tab.locator("#roster-status")).to_contain_text(name)

    def _open(self, section: str) -> None:
        self.tab.goto("about:blank")
        self.tab.goto(f"{self.url}/#tasks/{self.task}/{section}")

    def _press(self, name: str) -> None:
        self.tab.get_by_role("button", name=name, exact=True).first.click()

    def _ask(self, button: str) -> Locator:
        self._press(button)
        dialog = self.tab.get_by_role("dialog")
        dialog.wait_for()
        return dialog

    def _confirm(self, dialog: Locator) -> None:
        """Send a dialog with its defaults, and with the consents that it requires."""
        for box in dialog.locator("[type=checkbox][required]").all():
            box.check()
        dialog.locator("[type=submit]").click()
        dialog.get_by_role("alert").or_(self.tab.locator("body:not(:has(dialog))")).wait_for()
        assert dialog.all_inner_texts() == []
