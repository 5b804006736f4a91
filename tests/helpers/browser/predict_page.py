"""The tab Predict, as a user sees it."""

import csv
import io
from pathlib import Path

from playwright.sync_api import Locator, Page, expect


class PredictPage:
    def __init__(self, page: Page, url: str, task: str) -> None:
        self.page = page
        page.goto(f"{url}/#predict/{task}")
        expect(page.get_by_role("combobox", name="Model")).to_have_value(task)
        self.status = page.locator("#prediction-status")
        self.switch = page.get_by_role("switch", name="On this device")

    def run_on(self, where: str) -> None:
        """Choose `this device` or `the service`."""
        self.switch.set_checked(where == "this device")

    def field(self, name: str) -> Locator:
        return self.page.get_by_label(name, exact=True)

    def type(self, values: dict[str, str]) -> None:
        for name, value in values.items():
            self.field(name).fill(value)
        self.page.get_by_role("button", name="Predict").click()

    def choose(self, file: Path) -> None:
        self.page.locator("#at-predict input[type=file]").set_input_files(file)

    def answered(self, words: str) -> None:
        expect(self.status).to_contain_text(words)

    def saved(self) -> list[list[str]]:
        """Save the answers, and return the file's rows."""
        with self.page.expect_download() as download:
            self.page.get_by_role("button", name="Save as CSV").click()
        text = download.value.path().read_text(encoding="utf-8-sig")
        return [*csv.reader(io.StringIO(text), delimiter=";" if ";" in text.partition("\n")[0] else ",")]

    def numbers(self, labels: int) -> list[list[float]]:
        """Return the probabilities or predicted numbers of each row or step."""
        return [[float(cell.replace(",", ".")) for cell in row[-labels:]] for row in self.saved()[1:]]
