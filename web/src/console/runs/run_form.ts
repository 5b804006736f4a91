/** The fields of the form for a new run. */

import { fill, make } from "../../page/elements";
import { counted } from "../../page/words";
import { plain } from "../numbers";
import { field, hint, menu, nameField, tick, wholeNumber } from "../parts";
import { Carried } from "./carried";
import { type Choices, waits } from "./run_input";
import type { Options, Task } from "./runs";
import { chooseUsualFields, type UsualField, usesImport } from "./usual_fields";

const USUAL_CLIENTS = 10;
const USUAL_CLIP_NORM = 1;
const ABOUT_SUMS =
  "This task's learner computes its model from exact sums, so it has no strategy and no differential privacy.";
const ABOUT_LINEAR =
  "This task's learner computes its last layer from exact sums. A run that protects single examples trains that layer with noise instead.";

function optionalNumber(placeholder: string, min = "0", step = "any"): HTMLInputElement {
  return make("input", { type: "number", min, step, placeholder });
}

function group(title: string, ...children: readonly HTMLElement[]): HTMLFieldSetElement {
  return make("fieldset", { className: "fields" }, make("legend", {}, title), ...children);
}

export class RunForm {
  readonly #task: HTMLSelectElement;
  readonly #strategy: HTMLSelectElement;
  readonly #about = hint();
  readonly #aboutLearner = hint();
  readonly #name = nameField(false);
  readonly #rounds = wholeNumber(1, 1, 10_000);
  /** By their names in the input's `client`. An empty one leaves the setting to the task. */
  readonly #client = {
    learning_rate: optionalNumber(""),
    epochs: optionalNumber("", "1", "1"),
    batch_size: optionalNumber("", "1", "1"),
  };
  /** The settings that the task's trainer declares, by their names. */
  #tunable = new Map<string, HTMLInputElement>();
  readonly #tuning = group("");
  // A larger seed would reach the service as another number.
  readonly #seed = Object.assign(optionalNumber("", "0", "1"), { max: String(Number.MAX_SAFE_INTEGER) });
  readonly #budget = optionalNumber("no limit");
  readonly #patience = optionalNumber("no limit", "1", "1");
  readonly #who = menu([]);
  readonly #imported = wholeNumber(10, 0, 10_000);
  readonly #devices = wholeNumber(0, 0, 10_000);
  readonly #testers = wholeNumber(0, 0, 1000);
  readonly #wait = optionalNumber("default", "2", "1");
  readonly #sites = make("fieldset", { className: "ticks" });
  readonly #privacy = menu([
    ["", "Only if required"],
    ["privacy", "Protect whole clients"],
    ["example_privacy", "Protect single examples"],
  ]);
  readonly #epsilon = make("input", { type: "number", required: true, min: "0", max: "50", step: "any", value: "8" });
  readonly #clipNorm = make("input", {
    type: "number",
    min: "0",
    step: "any",
    value: String(USUAL_CLIP_NORM),
    placeholder: "default",
  });
  readonly #masked = make("input");
  /** Until the user or an earlier run has decided on secure aggregation, its box shows what the service would do. */
  #hasChosenMasks = false;
  readonly #promote = make("input");
  readonly #personal = make("input");
  /** Whether the fields were last given the defaults of the task's `dp_sgd`. */
  #hasPrivateDefaults = false;
  readonly #carried: Carried | null;
  /** The fields that are shown at once for some tasks, and folded for others. */
  readonly #movable: Readonly<Record<UsualField, readonly HTMLElement[]>>;
  readonly #usual = make("div", { className: "fields" });
  /** The folded groups, each with all the elements that it can hold. */
  readonly #groups: ReadonlyMap<HTMLElement, readonly Element[]>;
  readonly parts: readonly HTMLElement[];

  /** The form begins with the choices of an `earlier` run, or else with the defaults of a task. */
  constructor(
    private readonly options: Options,
    earlier: Choices | null,
    isTaskFixed: boolean,
    private readonly mayPromote: boolean,
  ) {
    this.#carried = earlier && new Carried(earlier);
    this.#task = menu(options.tasks.map(({ task }) => [task, task]));
    this.#task.value = (options.tasks.find(({ clients, devices }) => clients + devices > 0) ?? this.#chosen).task;
    // It needs a file.
    const strategies = options.strategies.filter((name) => name !== "own" || name === earlier?.strategy);
    this.#strategy = menu([["", "The task's default"], ...strategies.map((name) => [name, name] as const)]);
    const taskField = field("Task", this.#task);
    taskField.hidden = isTaskFixed;
    this.#movable = {
      who: [field("Who trains", this.#who)],
      sites: [this.#sites],
      imported: [field("Imported clients per round", this.#imported, "Lambda functions train them.")],
      devices: [field("Devices and browsers per round", this.#devices)],
      rounds: [field("Rounds", this.#rounds)],
      privacy: [
        field("Differential privacy", this.#privacy),
        field("Epsilon", this.#epsilon, "For all rounds. Smaller protects more."),
      ],
      masked: [tick("Secure aggregation, so that the service reads only the sum of the updates", this.#masked)],
      promote: [tick("Promote the result if it is no worse than the live version", this.#promote)],
    };
    const { who, sites, imported, devices, privacy, masked } = this.#movable;
    const folded = [
      group(
        "Training",
        field("Name", this.#name, "Optional. Letters, digits, - and _"),
        field("Strategy", this.#strategy),
        field("Learning rate", this.#client.learning_rate, "Of each client's training."),
        field("Epochs", this.#client.epochs, "Of each client in a round."),
        field("Batch size", this.#client.batch_size),
        field("Seed", this.#seed, "For the choice of clients and the order of examples."),
        field("Patience", this.#patience, "Stop after this many rounds without a better score or loss."),
        field("Budget in dollars", this.#budget, "The run ends before it would cost more."),
      ),
      this.#tuning,
      group(
        "Clients",
        ...[who, sites, imported, devices].flat(),
        field("Imported clients that test each model", this.#testers, "They need their own test sets."),
        field("Longest wait in seconds", this.#wait, "For the updates of each round."),
        tick("Give each client a personal model after the run", this.#personal),
      ),
      group(
        "Privacy",
        this.#aboutLearner,
        ...privacy,
        field("Clip norm", this.#clipNorm, "Longer updates or gradients are scaled down."),
        ...masked,
      ),
      ...(this.#carried === null ? [] : [this.#carried.element]),
    ];
    this.#groups = new Map(folded.map((one) => [one, [...one.children]]));
    // The settings of an earlier run are shown, because they are not the defaults that a user expects in there.
    const summary = make("summary", {}, "More settings");
    const more = make("details", { className: "more-settings", open: earlier !== null }, summary, ...folded);
    more.addEventListener("invalid", () => more.toggleAttribute("open", true), { capture: true });
    const head = make("div", { className: "fields" }, taskField, this.#about);
    this.parts = [make("div", { className: "usual-settings" }, head, this.#usual), more];
    this.#task.addEventListener("input", () => this.#fitTask());
    this.#masked.addEventListener("input", () => {
      this.#hasChosenMasks = true;
    });
    this.#fitTask();
    if (earlier !== null) {
      this.#fill(earlier);
      this.#hasPrivateDefaults = this.#getsDpSgd;
    }
    this.adapt();
  }

  get choices(): Choices {
    const given = (input: HTMLInputElement) => (input.value === "" ? null : input.valueAsNumber);
    const hasLearner = this.#chosen.has_learner && !this.#getsDpSgd;
    const hasImport = usesImport(this.#chosen);
    return {
      task: this.#task.value,
      name: this.#name.value,
      rounds: this.#rounds.valueAsNumber,
      strategy: hasLearner ? "" : this.#strategy.value,
      sites: this.#tickedSites,
      imported: this.#imported.valueAsNumber,
      devices: this.#devices.valueAsNumber,
      testers: hasImport ? this.#testers.valueAsNumber : 0,
      waitSeconds: given(this.#wait),
      privacy: this.#offersPrivacy ? this.#privacy.value : "",
      epsilon: given(this.#epsilon),
      clipNorm: given(this.#clipNorm),
      masked: this.#hasChosenMasks ? this.#masked.checked : null,
      hasLearner,
      promote: this.mayPromote && this.#promote.checked,
      personal: this.#personal.checked && !this.#chosen.has_trainer,
      budget: given(this.#budget),
      patience: hasImport ? given(this.#patience) : null,
      seed: given(this.#seed),
      client: Object.fromEntries(
        Object.entries(this.#client)
          .filter(([name, { value }]) => value !== "" && this.#chosen.defaults.client.has(name))
          .map(([name, { valueAsNumber }]) => [name, valueAsNumber]),
      ),
      tunable: Object.fromEntries(
        [...this.#tunable].map(([name, { value }]) => [name, value.trim()]).filter(([, value]) => value !== ""),
      ),
      carried: this.#carried?.ticked ?? [],
    };
  }

  /** Show whether the planned run has secure aggregation, unless that was chosen. */
  showMasks(isMasked: boolean): void {
    if (!this.#hasChosenMasks) {
      this.#masked.checked = isMasked;
    }
  }

  /**
   * Show only the fields that matter for the current choices. The others are disabled, so that they are not validated.
   */
  adapt(): void {
    this.#switchDefaults();
    this.#carried?.adapt(this.choices);
    const choices = this.choices;
    const use = (isUsed: boolean, ...controls: readonly (HTMLInputElement | HTMLSelectElement)[]) => {
      for (const control of controls) {
        control.disabled = !isUsed;
        control.parentElement?.toggleAttribute("hidden", !isUsed);
      }
    };
    for (const [name, control] of Object.entries(this.#client)) {
      use(this.#chosen.defaults.client.has(name), control);
    }
    use(this.#sites.querySelector("input") !== null, this.#who);
    use(choices.sites === null, this.#imported, this.#devices);
    // Devices and sites test each model unasked, and their results choose no round.
    use(choices.sites === null && usesImport(this.#chosen), this.#testers);
    use(usesImport(this.#chosen), this.#patience);
    use(!choices.hasLearner, this.#strategy);
    use(this.mayPromote, this.#promote);
    use(!this.#chosen.has_trainer, this.#personal);
    use(this.#offersPrivacy, this.#privacy);
    this.#aboutLearner.textContent = this.#offersPrivacy ? ABOUT_LINEAR : ABOUT_SUMS;
    this.#aboutLearner.hidden = !choices.hasLearner;
    use(waits(choices), this.#wait);
    use(choices.privacy !== "", this.#epsilon, this.#clipNorm);
    this.#epsilon.required = !choices.carried.some(
      ({ path }) => path.join(".") === `${choices.privacy}.noise_multiplier`,
    );
    this.#sites.hidden = choices.sites === null;
    this.#sites.querySelector("input")?.setCustomValidity(choices.sites?.length === 0 ? "Tick at least one site." : "");
  }

  get #chosen(): Task {
    return this.options.tasks[this.#task.selectedIndex] as Task;
  }

  get #tickedSites(): string[] | null {
    const ticked = [...this.#sites.querySelectorAll("input")].filter(({ checked }) => checked);
    return this.#who.value === "sites" ? ticked.map(({ value }) => value) : null;
  }

  get #offersPrivacy(): boolean {
    return !this.#chosen.has_learner || this.#chosen.defaults.dp_sgd !== null;
  }

  /** True if the task has defaults for protecting single examples, and the user or a site's budget asks for that. */
  get #getsDpSgd(): boolean {
    const { defaults, sites_with_budget: withBudget } = this.#chosen;
    const isRequired = this.#privacy.value === "" && (this.#tickedSites ?? []).some((one) => withBudget.includes(one));
    return defaults.dp_sgd !== null && (isRequired || this.#privacy.value === "example_privacy");
  }

  /**
   * Exchange the task's usual defaults and those of its `dp_sgd` when the run changes its kind,
   * in the fields that still have them.
   */
  #switchDefaults(): void {
    const { clients, defaults } = this.#chosen;
    const isPrivate = this.#getsDpSgd;
    if (defaults.dp_sgd === null || isPrivate === this.#hasPrivateDefaults) {
      return;
    }
    this.#hasPrivateDefaults = isPrivate;
    const { rounds, clients_per_round: perRound, clip_norm: clipNorm } = defaults.dp_sgd;
    const fields: readonly (readonly [HTMLInputElement, number, number])[] = [
      [this.#rounds, defaults.rounds, rounds],
      [this.#imported, Math.min(clients, defaults.clients_per_round ?? USUAL_CLIENTS), Math.min(clients, perRound)],
      [this.#clipNorm, USUAL_CLIP_NORM, clipNorm],
    ];
    for (const [control, usual, own] of fields) {
      if (control.valueAsNumber === (isPrivate ? usual : own)) {
        control.value = String(isPrivate ? own : usual);
      }
    }
  }

  #fill(earlier: Choices): void {
    const { sites } = earlier;
    const values: readonly (readonly [HTMLInputElement | HTMLSelectElement, string | number | null])[] = [
      [this.#strategy, earlier.strategy],
      [this.#rounds, earlier.rounds],
      ...Object.entries(this.#client).map(([name, control]) => [control, earlier.client[name] ?? null] as const),
      ...[...this.#tunable].map(([name, control]) => [control, earlier.tunable[name] ?? null] as const),
      [this.#seed, earlier.seed],
      [this.#budget, earlier.budget],
      [this.#patience, earlier.patience],
      [this.#who, sites === null ? "clients" : "sites"],
      [this.#imported, earlier.imported],
      [this.#devices, earlier.devices],
      [this.#testers, earlier.testers],
      [this.#wait, earlier.waitSeconds],
      [this.#privacy, earlier.privacy],
      ...(earlier.privacy === ""
        ? []
        : [[this.#epsilon, earlier.epsilon] as const, [this.#clipNorm, earlier.clipNorm] as const]),
    ];
    for (const [control, value] of values) {
      control.value = String(value ?? "");
    }
    [this.#masked.checked, this.#promote.checked] = [earlier.masked === true, earlier.promote];
    this.#personal.checked = earlier.personal === true;
    this.#hasChosenMasks = earlier.masked !== null;
    if (sites !== null) {
      this.#offerSites([...new Set([...sites, ...this.#chosen.sites])], sites); // the estimate says if one has left
    }
  }

  #offerSites(sites: readonly string[], ticked: readonly string[]): void {
    fill(
      this.#sites,
      make("legend", {}, "Sites"),
      ...sites.map((site) => tick(site, make("input", { value: site, checked: ticked.includes(site) }))),
    );
  }

  #offerTunable(): void {
    const { tunable } = this.#chosen;
    this.#tunable = new Map();
    const fields = tunable.map(({ name, allowed, default: usual }) => {
      const control = make("input", { type: "text", placeholder: `${usual} (default)` });
      this.#tunable.set(name, control);
      return field(name, control, `Enter ${allowed}.`);
    });
    fill(this.#tuning, make("legend", {}, "The trainer's own settings"), ...fields);
    this.#tuning.hidden = tunable.length === 0;
  }

  /** Show the fields that fit the selected task, and put the others back into their folded groups. */
  #arrange(): void {
    for (const [folded, children] of this.#groups) {
      folded.replaceChildren(...children);
    }
    this.#usual.replaceChildren(...chooseUsualFields(this.#chosen).flatMap((name) => this.#movable[name]));
  }

  /** Offer the defaults and the clients of the selected task. */
  #fitTask(): void {
    const { title, clients, devices, sites, budget, defaults, has_trainer: hasTrainer } = this.#chosen;
    this.#rounds.value = String(defaults.rounds);
    if (this.#hasPrivateDefaults) {
      this.#clipNorm.value = String(USUAL_CLIP_NORM);
    }
    this.#hasPrivateDefaults = false;
    this.#hasChosenMasks &&= this.#masked.checked; // another task's learner is masked by default
    this.#seed.placeholder = `${defaults.seed} (default)`;
    for (const [name, control] of Object.entries(this.#client)) {
      const value = defaults.client.get(name) ?? null;
      control.placeholder = value === null ? "not used by default" : `${value} (default)`;
    }
    this.#arrange();
    this.#offerTunable();
    const imported = hasTrainer ? 0 : Math.min(clients, defaults.clients_per_round ?? USUAL_CLIENTS);
    const spent =
      budget === null ? "" : ` It has spent epsilon ${plain(budget.spent)} of its budget of ${plain(budget.epsilon)}.`;
    const counts = { "imported client": clients, device: devices, site: sites.length };
    const owners = Object.entries(counts).flatMap(([noun, count]) => (count === 0 ? [] : [counted(count, noun)]));
    this.#about.textContent = `${title}: ${owners.join(", ") || "no imported clients, and no device or site that may train"}.${spent}`;
    this.#imported.value = String(imported);
    this.#devices.value = String(imported === 0 ? Math.max(this.#chosen.devices_per_round, 1) : 0);
    fill(
      this.#who,
      new Option("Clients and devices", "clients"),
      new Option("Sites", "sites", false, imported === 0 && devices === 0 && sites.length > 0),
    );
    this.#offerSites(sites, sites);
    if (budget !== null && this.#privacy.value === "") {
      this.#privacy.value = "privacy"; // a task with a budget refuses other runs
    }
  }
}
