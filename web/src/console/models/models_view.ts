/** Shows the published versions of a task's model, and which of them are in use. */

import { linkToTask } from "../../links";
import { type Child, fill, make, setText } from "../../page/elements";
import { disconnectedWords } from "../../retrying";
import { moment, plain } from "../numbers";
import { badge, card, code, figures, hint, link, statusLine, toolbar, twoLines } from "../parts";
import { path } from "../readers";
import { linkToRunById } from "../runs/names";
import { unitWords } from "../runs/words";
import type { Screen } from "../screen";
import { type Column, Table } from "../table";
import { Updates } from "../tasks/updating";
import { compareVersions } from "./comparing";
import { type Catalogue, type Model, Models, type Rollout, type Version } from "./models";
import { ScheduleCards } from "./schedules_view";
import { drawStages, isAdvancing } from "./stages";
import { askPromotion, askRollback, askRollout, findVersionInUse, showFiles } from "./version_dialogs";
import {
  describeNewRollout,
  linkToVersion,
  metricsOf,
  modelFigures,
  NO_DEVICE,
  originOf,
  usesOf,
  withWarning,
} from "./words";

/** Show a task's versions, and its schedules. */
export async function showModels(screen: Screen, task: string): Promise<void> {
  const models = new Models(screen.api);
  const updates = new Updates(screen);
  let cards: ScheduleCards | null = null;
  let view: ModelView | null = null;
  let isFirst = true;
  await updates.follow(async () => {
    if (view !== null) {
      return view.refresh();
    }
    const catalogue = await models.catalogue(path`?task=${task}`);
    const model = catalogue.models.find((one) => one.task === task);
    if (isFirst && screen.rights.operates) {
      cards = new ScheduleCards(screen, models, task, catalogue.can_roll_out);
      await cards.load();
    }
    const schedules = cards?.element ?? null;
    if (model !== undefined) {
      view = new ModelView(screen, models, catalogue, model, schedules, updates.status);
      await view.more();
    } else if (isFirst) {
      const how = hint("A run publishes a version when it finishes, and so does ", code("edgetrain train"), ".");
      const empty = card(`The task ${task} has no model`, toolbar(how, linkToTraining(screen, task)));
      screen.show(updates.status, empty, schedules);
    }
    isFirst = false;
    return model === undefined || isAdvancing(model.rollout);
  });
}

function linkToTraining(screen: Screen, task: string): Child {
  return screen.rights.runs && link(linkToTask(task, "runs", "new"), "Train", "button");
}

const ABOUT_USES =
  "Promote makes a version answer requests to the API. Roll out sends it to the devices. Neither needs the other.";

/** A version, and the places where it is in use. */
type Row = Version & { readonly uses: readonly string[] };

class ModelView {
  readonly #figures = make("div", { id: "model-figures" });
  readonly #status = statusLine("models-status");
  readonly #table: Table<Row>;
  readonly #older: HTMLButtonElement;
  readonly #rollBack: HTMLButtonElement;
  readonly #mayRollOut: boolean;
  #versions: readonly Version[] = [];
  #next: string | null = null;

  constructor(
    private readonly screen: Screen,
    private readonly models: Models,
    catalogue: Catalogue,
    private model: Model,
    schedules: Child,
    connection: Child,
  ) {
    this.#mayRollOut = screen.rights.operates && catalogue.can_roll_out;
    const tools: Column<Row> = { title: "Actions", look: "tools", cell: (row) => this.#tools(row) };
    const published: Column<Row> = { title: "Published", cell: ({ created_at: created }) => moment(created) };
    const columns = [...COLUMNS, originColumn(screen), published, tools];
    this.#table = new Table("Versions", columns, ({ version }) => String(version));
    this.#older = screen.button("Show older versions", () => this.more());
    this.#rollBack = screen.button("Roll back devices", async () => {
      const { task, rollout } = this.model;
      const previous = this.#versions.find(({ version }) => version === rollout?.previous_version);
      await this.#rolled(rollout && (await askRollback(screen, models, task, rollout, previous)));
    });
    const unsigned = screen.rights.operates && !catalogue.can_roll_out;
    screen.show(
      this.#figures,
      connection,
      card(
        `Versions of ${model.task}`,
        toolbar(
          hint(screen.rights.operates ? ABOUT_USES : "Newest first."),
          linkToTraining(screen, model.task),
          this.#rollBack,
        ),
        this.#status,
        this.#table.element,
        this.#older,
        unsigned &&
          hint("This deployment does not let the API sign roll-outs. Use ", code("edgetrain models rollout"), "."),
      ),
      schedules,
    );
    this.#show();
  }

  /** Load the next page of versions. */
  async more(): Promise<void> {
    if (this.model.versions > 0) {
      const { versions, next } = await this.models.versions(this.model.task, this.#next);
      this.#versions = [...this.#versions, ...versions];
      this.#next = next;
      this.#show();
    }
  }

  #show(): void {
    const { rollout } = this.model;
    fill(this.#figures, figures(modelFigures(this.model)), drawStages(rollout));
    const rows = this.#versions.map((version) => ({ ...version, uses: usesOf(this.model, version.version) }));
    this.#table.show(rows, { anew: true }); // a row's buttons also depend on the other versions' uses
    this.#older.hidden = this.#next === null;
    this.#rollBack.hidden = !this.#mayRollOut || rollout === null || rollout.previous_version === null;
  }

  #tools(row: Row): HTMLElement {
    const { screen, model } = this;
    const tool = (text: string, work: () => Promise<void>) =>
      screen.button(text, work, { label: `${text}: version ${row.version}` });
    const has = (file: string) => row.files.some(({ name }) => name === file);
    // If a trainer's version has no model.onnx yet, the API's refusal says how it gets one.
    const isUsable = has("model.tflite") || has("trainer.tar.gz");
    const inUse = findVersionInUse(model, row.version);
    const mayPromote = screen.rights.operates && isUsable && !row.uses.includes("live");
    return make(
      "div",
      {},
      screen.rights.runs &&
        inUse !== null &&
        inUse !== row.version &&
        tool("Compare", () => compareVersions(screen, this.models, model.task, row.version, inUse)),
      mayPromote && tool("Promote", () => this.#promote(row)),
      this.#mayRollOut &&
        isUsable &&
        tool("Roll out", async () => this.#rolled(await askRollout(screen, this.models, model.task, row))),
      tool("Details", async () => screen.go(linkToVersion(model.task, row.version))),
      tool("Download", () => showFiles(screen, model.task, row)),
    );
  }

  async #promote(row: Row): Promise<void> {
    const { version } = row;
    const promotion = await askPromotion(this.screen, this.models, this.model.task, row);
    if (promotion === null) {
      await this.refresh(); // another operator may have promoted a version
      return;
    }
    setText(this.#status, `Promoting version ${version}. This continues if you leave the page.`);
    try {
      await this.models.promoted(
        this.model.task,
        promotion,
        (failure) => setText(this.#status, disconnectedWords(failure)),
        this.screen.signal,
      );
    } finally {
      setText(this.#status, "");
    }
    await this.refresh();
    setText(this.#status, withWarning(`The endpoint serves version ${version}.`, promotion));
  }

  async #rolled(rollout: Rollout | null): Promise<void> {
    await this.refresh(); // also after a refusal, which may mean that another operator has changed the roll-out
    if (rollout !== null) {
      setText(this.#status, describeNewRollout(rollout));
    }
  }

  /** Show new versions and changed uses. Returns whether a roll-out is about to advance. */
  async refresh(): Promise<boolean> {
    const before = this.model;
    const model = (await this.models.model(before.task)) ?? before;
    if (model.newest !== before.newest || model.versions !== before.versions) {
      const { versions, next } = await this.models.versions(model.task, null);
      this.#versions = versions;
      this.#next = next;
    }
    if (JSON.stringify(model) !== JSON.stringify(this.model)) {
      this.model = model;
      setText(this.#status, ""); // it describes an earlier state
      this.#show();
    }
    return isAdvancing(model.rollout);
  }
}

const COLUMNS: readonly Column<Row>[] = [
  {
    title: "Version",
    cell: ({ version, uses, verdict }) =>
      make(
        "span",
        { className: "badges" },
        make("strong", {}, `Version ${version}`),
        ...uses.map((use) => badge(use, use === NO_DEVICE ? "odd" : "good")),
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
      return twoLines(linkToRunById(api, name), words);
    }
    const isLinked = page !== null && rights.runs;
    return name === null ? words : twoLines(isLinked ? link(page, name) : name, words);
  };
  return { title: "Origin", cell };
}
