/** The fields for a model's input: a form and a file for rows, text and a file for arrays. */

import { card, code, field, hint, menu, newId } from "../console/parts";
import { type Failure, messageFor } from "../failures";
import { pixelsOfFile } from "../image";
import { PREDICTION_FILE_BYTES } from "../limits";
import { type Child, make } from "../page/elements";
import { examplesOfJson, wanted } from "../prediction/arrays";
import { drawCharacter } from "../prediction/characters";
import type { LiveRecording } from "../recordings/recording";
import { listed } from "../tables/text";
import type { Notation } from "../tables/typed_row";
import type { Input } from "./asking";
import type { ChosenFile } from "./file_service";
import type { InputColumn, ServedTask } from "./responses";
import { sampleArray } from "./samples";

export const TABLE_FILES = ".csv,.tsv,.txt,.xlsx,.xls,.ods,.json,.jsonl,.ndjson,.gz,.bz2,.xz,.zst,.zip,text/csv";

/** An input that the user has given. It is read when it is needed, and again for each further answer. */
export interface Given {
  /** The name of its file; null if it was typed. */
  readonly file: string | null;
  /** The running sensor that it comes from. Such input is read only once. */
  readonly live?: LiveRecording;
  /** Whether only the service can read it. */
  readonly needsService?: boolean;
  /** Throws `Failure`. */
  readonly read: () => Promise<Input | LiveRecording | ChosenFile>;
  /** Show why the input was refused, at its field. */
  readonly refused: (failure: Failure) => void;
}

/** Answer this input; with null, clear the answer. */
export type Give = (given: Given | null) => void;

/** The place below a control for the reason why its input was refused. */
export class Problem {
  readonly element = make("p", { className: "problem", role: "alert", id: newId(), hidden: true });

  constructor(private readonly control: HTMLElement) {
    const described = control.getAttribute("aria-describedby") ?? "";
    control.setAttribute("aria-describedby", `${described} ${this.element.id}`.trim());
  }

  readonly show = (failure: Failure): void => {
    this.element.textContent = messageFor(failure).text;
    this.element.dataset["kind"] = failure.kind;
    this.element.hidden = false;
    this.control.ariaInvalid = "true";
    this.control.focus();
  };

  /** Remove all reasons inside an element. */
  static clear(root: HTMLElement): void {
    for (const problem of root.querySelectorAll<HTMLElement>(".problem")) {
      problem.hidden = true;
      problem.textContent = "";
    }
    for (const control of root.querySelectorAll("[aria-invalid]")) {
      control.ariaInvalid = null;
    }
  }
}

/** Create a button that opens a file, and the place for its problems. */
export function chooser(text: string, accept: string, chosen: (file: File) => void): readonly [HTMLElement, Problem] {
  const input = make("input", { type: "file", accept, className: "hidden-input" });
  input.addEventListener("change", () => {
    const [file] = input.files ?? [];
    if (file !== undefined) {
      chosen(file);
    }
    input.value = ""; // so that choosing the same file again triggers a change event
  });
  return [make("label", { className: "button" }, text, input), new Problem(input)];
}

/** `again` is called when the last input has to be read in another way. */
export function rowsInput(task: ServedTask, giveAny: Give, again: () => void): HTMLElement {
  const [give, edited] = watchEdits(giveAny);
  const { columns, example } = task;
  const names = columns.map(({ name }) => name);
  const fields = columns.map(columnField);
  const [choices, notation] = notationFields(columns, again);
  const [choose, ofFile] = fileChooser("Choose a file", TABLE_FILES, give, notation);
  const submit = predictButton();
  const ofForm = new Problem(submit);
  const submitted = () => {
    const cells = new Map(fields.map(({ name, input }) => [name, input.value]));
    const refused = (failure: Failure) =>
      (fields.find(({ name }) => name === failure.facts.column)?.problem ?? ofForm).show(failure);
    give({ file: null, read: async () => ({ cells, notation: notation() }), refused });
  };
  const sample = sampleButton(edited, () => {
    for (const [at, { name, input }] of fields.entries()) {
      const text = String(example?.[name] ?? "");
      input.value = columns[at]?.decimal === "," ? text.replace(".", ",") : text;
    }
  });
  const form = make("div", { className: "fields" }, ...fields.map(({ element }) => element));
  form.addEventListener("input", edited);
  return inputCard(
    submitted,
    form,
    make("div", { className: "actions" }, submit, sample, choose),
    ofForm.element,
    ofFile.element,
    ...describeFiles(task, `A CSV file or a workbook with the task's columns (${listed(names)}).`),
    choices,
  );
}

/** Create the menus for the decimal mark and the order of dates, and a function that returns what they say. */
export function notationFields(
  columns: readonly Pick<InputColumn, "kind">[],
  changed: () => void,
): readonly [HTMLElement, () => Notation] {
  const usual = ["", "As in training"] as const;
  const mark = menu([usual, ["point", "Point: 1.25"], ["comma", "Comma: 1,25"]]);
  const order = menu([usual, ["day-first", "Day first: 31/12/2024"], ["month-first", "Month first: 12/31/2024"]]);
  const has = (kind: string) => columns.some((column) => column.kind === kind);
  const element = make(
    "div",
    { className: "fields" },
    has("number") && field("Decimal mark", mark),
    has("date") && forFiles(field("Order of dates", order)),
  );
  element.addEventListener("change", changed);
  const chosen = () => Object.entries({ decimal_mark: mark.value, date_order: order.value });
  return [element, () => Object.fromEntries(chosen().filter(([, value]) => value !== ""))];
}

export function arraysInput(task: ServedTask, giveAny: Give): HTMLElement {
  const [give, edited] = watchEdits(giveAny);
  const text = make("textarea", { rows: 5, spellcheck: false, placeholder: "[0.5, 1, ...]" });
  const range = task.x_range === null ? "" : ` from ${task.x_range.join(" to ")}`;
  const element = field(
    "Numbers as JSON",
    text,
    `${wanted(task)}${range}, nested or flat, or a list of such examples.`,
  );
  const problem = new Problem(text);
  element.append(problem.element);
  text.addEventListener("input", edited);
  const [choose, ofFile] = fileChooser("Choose a NumPy or JSON file", ".npy,.npz,.json,.jsonl", give);
  const submitted = () => {
    const typed = text.value;
    give({ file: null, read: async () => examplesOfJson(task, typed), refused: problem.show });
  };
  const sample = sampleButton(edited, () => {
    text.value = JSON.stringify(sampleArray(task));
  });
  const { ink } = task;
  const [chooseImage, ofImage] = chooser("Choose an image of a digit", "image/*", (file) => {
    const read = async () => {
      const example = drawCharacter(await pixelsOfFile(file), task.shape, ink ?? []);
      text.value = JSON.stringify(example, (_, value) =>
        typeof value === "number" ? Number(value.toFixed(2)) : value,
      );
      return examplesOfJson(task, JSON.stringify(example));
    };
    give({ file: file.name, read, refused: ofImage.show });
  });
  const actions = make("div", { className: "actions" }, predictButton(), sample, ink !== null && chooseImage, choose);
  return inputCard(submitted, element, actions, ofFile.element, ofImage.element, ...describeFiles(task, ""));
}

/** Return `give` for a form, and the function to call after each edit, which clears the answer to the earlier text. */
function watchEdits(give: Give): readonly [Give, () => void] {
  let isOfForm = false;
  const watched: Give = (given) => {
    isOfForm = given !== null && !given.needsService;
    give(given);
  };
  return [watched, () => isOfForm && watched(null)];
}

function sampleButton(edited: () => void, fillIn: () => void): HTMLElement {
  const button = make("button", { type: "button" }, "Fill in a sample");
  button.addEventListener("click", () => {
    fillIn();
    edited();
  });
  return button;
}

function inputCard(submitted: () => void, ...children: readonly Child[]): HTMLElement {
  return card("Input", makeForm(submitted, ...children));
}

export function makeForm(submitted: () => void, ...children: readonly Child[]): HTMLElement {
  const form = make("form", {}, ...children);
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    submitted();
  });
  return form;
}

function predictButton(): HTMLElement {
  return make("button", { type: "submit", className: "primary" }, "Predict");
}

/** Create the button for a file that the service reads. `options` returns what the user says about it. */
export function fileChooser(
  text: string,
  accept: string,
  give: Give,
  options: () => ChosenFile["options"] = () => ({}),
): readonly [HTMLElement, Problem] {
  const [button, problem] = chooser(text, accept, (file) =>
    give({
      file: file.name,
      needsService: true,
      read: async () => ({ file, options: options() }),
      refused: (failure) => problem.show(failure),
    }),
  );
  return [forFiles(button), problem];
}

/** Mark an element as one that is hidden while the model runs on this device. */
export function forFiles(element: HTMLElement): HTMLElement {
  element.classList.add("for-files");
  return element;
}

/** Return the hints on files: one for the service, which begins with `about`, and one for this device. */
export function describeFiles({ task }: ServedTask, about: string): readonly HTMLElement[] {
  const limit = `A file may have ${PREDICTION_FILE_BYTES / 1e6} MB. The service deletes it when it has read it.`;
  const onDevice = hint(
    "Only the service reads files. For a file that must stay private, run ",
    code(`edgetrain predict ${task} FILE`),
    " on your own computer.",
  );
  onDevice.classList.add("for-device");
  return [forFiles(hint(`${about} ${limit}`.trim())), onDevice];
}

/** All fields take text, which is read as a file's cell is: a number's field would drop `81,5`, and `yes`. */
function columnField({ name, kind, takes_gaps, values, unit }: InputColumn) {
  const input =
    kind === "text"
      ? make("textarea", { rows: 3, spellcheck: false })
      : make("input", { type: "text", autocomplete: "off", autocapitalize: "off", spellcheck: false });
  input.placeholder = takes_gaps ? "unknown" : "";
  input.required = !takes_gaps;
  const about = {
    number: unit ? `A number, in ${unit}` : "A number",
    category: `One of ${listed(values ?? [])}`,
    date: "A date, such as 2024-12-31 14:30",
    text: "Any text",
  }[kind];
  const element = field(name, input, about);
  if (values !== null) {
    const known = make("datalist", { id: newId() }, ...values.map((value) => make("option", { value })));
    input.setAttribute("list", known.id);
    element.append(known);
  }
  const problem = new Problem(input);
  element.append(problem.element);
  return { name, element, input, problem };
}
