/** Shows the published versions of a task's model, and which of them are in use. */

import { linkToTask } from "../../links";
import { type Child, fill, make, setSentence } from "../../page/elements";
import { disconnectedWords } from "../../retrying";
import { moment, plain } from "../numbers";
import { badge, card, code, figures, hint, link, statusLine, toolbar, twoLines } from "../parts";
import type { TaskState, TaskStates } from "../responses";
import { unitWords } from "../runs/words";
import type { Screen } from "../screen";
import { type Column, Table } from "../table";
import { drawGaps, drawProblems } from "../tasks/problems";
import { fetchStates, isBusy, lacks } from "../tasks/state";
import { LastShown, Slot, Updates } from "../tasks/updating";
import { compareVersions } from "./comparing";
import { Models, type Rollout, type Version } from "./models";
import { linkToOrigin } from "./origins";
import { ScheduleCards } from "./schedules_view";
import { drawStages } from "./stages";
import { askPromotion, askRollback, askRollout, findVersionInUse, showFiles } from "./version_dialogs";
import {
  describeNewRollout,
  linkToVersion,
  metricsOf,
  modelFigures,
  originOf,
  type Use,
  usesOf,
  withWarning,
} from "./words";

/** Show a task's versions, and its schedules. */
export function showModels(screen: Screen, task: string): Promise<void> {
  return new ModelView(screen, task).open();
}

function linkToTraining(screen: Screen, task: string): Child {
  return screen.rights.runs && link(linkToTask(task, "runs", "new"), "Train", "button");
}

const ABOUT_USES =
  "Promote makes a version answer requests to the API. Roll out sends it to the devices. Neither needs the other.";

/** A version, the places where it is in use, and the state with which it was shown. */
type Row = Version & { readonly uses: readonly Use[]; readonly states: TaskStates };

class ModelView {
  readonly #models: Models;
  readonly #figures = make("div", { id: "model-figures" });
  readonly #status = statusLine("models-status");
  readonly #slots = { notes: new Slot(), problems: new Slot(), empty: new Slot() };
  readonly #table: Table<Row>;
  readonly #older: HTMLButtonElement;
  readonly #rollBack: HTMLButtonElement;
  readonly #unsigned = hint(
    "This deployment does not let the API sign roll-outs. Use ",
    code("edgetrain models rollout"),
    ".",
  );
  readonly #list: HTMLElement;
  readonly #schedules: ScheduleCards | null;
  readonly #shownUses = new LastShown();
  readonly #shownRows = new LastShown();
  #states: TaskStates | null = null;
  #versions: readonly Version[] = [];
  #next: string | null = null;

  constructor(
    private readonly screen: Screen,
    private readonly task: string,
  ) {
    const models = new Models(screen.api);
    this.#models = models;
    const tools: Column<Row> = { title: "Actions", look: "tools", cell: (row) => this.#tools(row) };
    const published: Column<Row> = { title: "Published", cell: ({ created_at: created }) => moment(created) };
    const columns = [...COLUMNS, originColumn(screen), published, tools];
    this.#table = new Table("Versions", columns, ({ version }) => String(version));
    this.#older = screen.button("Show older versions", () => this.#showOlder());
    this.#rollBack = screen.button("Roll back devices", async () => {
      const rollout = this.#state?.rollout ?? null;
      const previous = this.#versions.find(({ version }) => version === rollout?.previous_version);
      await this.#rolled(rollout && (await askRollback(screen, models, task, rollout, previous)));
    });
    this.#list = card(
      `Versions of ${task}`,
      toolbar(
        hint(screen.rights.operates ? ABOUT_USES : "Newest first."),
        linkToTraining(screen, task),
        this.#rollBack,
      ),
      this.#status,
      this.#table.element,
      this.#older,
      this.#unsigned,
    );
    this.#schedules = screen.rights.operates ? new ScheduleCards(screen, models, task, () => this.#refresh()) : null;
  }

  get #state(): TaskState | undefined {
    return this.#states?.tasks[0];
  }

  async open(): Promise<void> {
    const updates = new Updates(this.screen);
    await updates.follow(() => this.#refresh());
    const { notes, problems, empty } = this.#slots;
    const parts = [notes.element, this.#figures, updates.status, problems.element, empty.element, this.#list];
    this.screen.show(...parts, this.#schedules?.element ?? null);
  }

  /** Fetch and show the task's state and its newest versions. Returns whether they are about to change. */
  async #refresh(): Promise<boolean> {
    const states = await fetchStates(this.screen.api, this.task, { view: "versions" });
    const [state] = states.tasks;
    const { versions, next } = state?.newest ? await this.#models.versions(this.task, null) : NO_VERSIONS;
    // The older pages that the user has asked for stay, if they still follow the first one.
    const last = next === null ? -1 : this.#versions.findIndex(({ version }) => version === versions.at(-1)?.version);
    const older = last === -1 ? [] : this.#versions.slice(last + 1);
    this.#versions = [...versions, ...older];
    this.#next = older.length > 0 ? this.#next : next;
    this.#states = states;
    this.#show();
    return !state?.newest || isBusy(state);
  }

  async #showOlder(): Promise<void> {
    const { versions, next } = await this.#models.versions(this.task, this.#next);
    const oldest = this.#versions.at(-1)?.version ?? Number.POSITIVE_INFINITY;
    this.#versions = [...this.#versions, ...versions.filter(({ version }) => version < oldest)];
    this.#next = next;
    this.#show();
  }

  #show(): void {
    const states = this.#states;
    if (states === null) {
      return;
    }
    const state = this.#state;
    const { screen, task } = this;
    const hasVersions = Boolean(state?.newest);
    const how = hint("A run publishes a version when it finishes, and so does ", code("edgetrain train"), ".");
    const isEmpty = !hasVersions && !lacks(states, "versions");
    this.#slots.notes.show(drawGaps(states.gaps.filter(({ source }) => source !== "schedules")));
    this.#slots.empty.show(
      isEmpty ? card(`The task ${task} has no model`, toolbar(how, linkToTraining(screen, task))) : null,
    );
    this.#schedules?.show(states);
    this.#list.hidden = !hasVersions;
    this.#figures.hidden = !hasVersions;
    if (state === undefined) {
      return;
    }
    const { newest, live, offered, rejected, rollout, needs } = state;
    this.#slots.problems.show(drawProblems([{ task, needs: needs.filter(({ code }) => code === "still_served") }]));
    const tiles = modelFigures(state, states.has_endpoints);
    fill(this.#figures, !lacks(state, "rollouts") && figures(tiles), drawStages(rollout));
    const { sequence, percent, state: progress } = rollout ?? {};
    const hasOtherUses = this.#shownUses.differsFrom(newest?.version, live?.version, sequence, percent, progress);
    if (hasOtherUses) {
      setSentence(this.#status, ""); // it describes an earlier state
    }
    // A row's buttons also depend on the other versions' uses.
    if (
      this.#shownRows.differsFrom(this.#versions, live, offered, rejected, rollout?.stages?.is_complete) ||
      hasOtherUses
    ) {
      const rows = this.#versions.map((version) => ({ ...version, uses: usesOf(state, version.version), states }));
      this.#table.show(rows, { anew: true });
    }
    this.#older.hidden = this.#next === null;
    this.#unsigned.hidden = !screen.rights.operates || states.can_roll_out;
    this.#rollBack.hidden = !screen.rights.operates || !states.can_roll_out || !rollout?.previous_version;
  }

  #tools(row: Row): HTMLElement {
    const { screen, task } = this;
    const tool = (text: string, work: () => Promise<void>) =>
      screen.button(text, work, { label: `${text}: version ${row.version}` });
    const has = (file: string) => row.files.some(({ name }) => name === file);
    // If a trainer's version has no model.onnx yet, the API's refusal says how it gets one.
    const isUsable = screen.rights.operates && (has("model.tflite") || has("trainer.tar.gz"));
    const [state] = row.states.tasks;
    const live = state?.live?.version ?? null;
    const inUse = findVersionInUse(live, state?.rollout ?? null, row.version);
    return make(
      "div",
      {},
      screen.rights.runs &&
        inUse !== null &&
        inUse !== row.version &&
        tool("Compare", () => compareVersions(screen, this.#models, task, row.version, inUse)),
      isUsable && live !== row.version && tool("Promote", () => this.#promote(row)),
      isUsable &&
        row.states.can_roll_out &&
        tool("Roll out", async () => this.#rolled(await askRollout(screen, this.#models, task, row))),
      tool("Details", async () => screen.go(linkToVersion(task, row.version))),
      tool("Download", () => showFiles(screen, task, row)),
    );
  }

  async #promote(row: Row): Promise<void> {
    const { version } = row;
    const promotion = await askPromotion(this.screen, this.#models, this.task, row);
    if (promotion === null) {
      await this.#refresh(); // another operator may have promoted a version
      return;
    }
    setSentence(this.#status, `Promoting version ${version}. This continues if you leave the page.`);
    try {
      await this.#models.promoted(
        this.task,
        promotion,
        (failure) => setSentence(this.#status, disconnectedWords(failure)),
        this.screen.signal,
      );
    } finally {
      setSentence(this.#status, "");
    }
    await this.#refresh();
    setSentence(this.#status, withWarning(`The endpoint serves version ${version}.`, promotion));
  }

  async #rolled(rollout: Rollout | null): Promise<void> {
    await this.#refresh(); // also after a refusal, which may mean that another operator has changed the roll-out
    if (rollout !== null) {
      setSentence(this.#status, describeNewRollout(rollout));
    }
  }
}

const NO_VERSIONS = { versions: [], next: null } as const;

const COLUMNS: readonly Column<Row>[] = [
  {
    title: "Version",
    cell: ({ version, uses, verdict }) =>
      make(
        "span",
        { className: "badges" },
        make("strong", {}, `Version ${version}`),
        ...uses.map((use) => badge(...use)),
        verdict?.is_poor === true && badge("poor", "bad"),
      ),
  },
  {
    title: "Result",
    cell: (version) => {
      const [main] = metricsOf(version);
      return main === undefined ? null : twoLines(make("strong", {}, main[1]), main[0]);
    },
  },
  {
    title: "Epsilon",
    cell: ({ epsilon }) =>
      epsilon &&
      twoLines(
        epsilon.epsilon === null ? "none" : plain(epsilon.epsilon),
        unitWords(epsilon.unit, epsilon.delta, epsilon.is_declared),
      ),
  },
];

/** Return the column that says where a version comes from. Not everybody may open the page of a central training. */
function originColumn({ api, rights }: Screen): Column<Row> {
  const cell = (version: Row) => {
    const { name, link: page, words } = originOf(version);
    if (name !== null && "run_id" in version.lineage) {
      return twoLines(linkToOrigin(api, version.states, name), words);
    }
    const isLinked = page !== null && rights.runs;
    return name === null ? words : twoLines(isLinked ? link(page, name) : name, words);
  };
  return { title: "Origin", cell };
}
