import { expect, test } from "vitest";
import { nameButton } from "../src/page/buttons";

test.each([
  ["edgetrain models promote pumps --version 2 --force", " (or press Promote under Versions)"],
  ["edgetrain schedule pumps --resume", " (or press Resume under Versions)"],
  ["edgetrain runs resume first", " (or press Resume on the run's page)"],
  // A trainer's file is on the operator's machine, and no button starts an attempt.
  ["edgetrain models promote trainer.py", ""],
  ["edgetrain schedule pumps --now", ""],
])("the button for %s", (command, words) => {
  expect(nameButton(command)).toBe(words);
});
