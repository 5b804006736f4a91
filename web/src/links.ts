/** The app's links: the part of a URL from `#` on, and the place that it names. */

/** Part of the id of a place's element (`at-NAME`). */
export type PlaceName =
  "home" | "watch" | "task" | "predict" | "devices" | "sites" | "changes" | "learn" | "see" | "review";

const PAGES = {
  overview: "home",
  tasks: "task",
  runs: "watch",
  compare: "watch",
  "new-run": "watch",
  trainings: "watch",
  data: "task",
  models: "task",
  predict: "predict",
  devices: "devices",
  sites: "sites",
  changes: "changes",
  handwriting: "learn",
  detection: "see",
  feedback: "review",
} as const satisfies Record<string, PlaceName>;

export type PageName = keyof typeof PAGES;

const SECTIONS = ["overview", "runs", "versions", "clients", "try"] as const;

/** A part of a task's page. */
export type Section = (typeof SECTIONS)[number];

/** Pages that have become sections of a task. The first of their names is the task. */
const MOVED: Partial<Record<PageName, Section>> = { models: "versions", data: "clients" };

export interface Link {
  readonly place: PlaceName;
  readonly page: PageName;
  /** The task whose page is shown; null on other pages, and if the link leaves the choice to the app. */
  readonly task: string | null;
  readonly section: Section;
  /** What the page or the section shows, such as runs, a training or a version. */
  readonly names: readonly string[];
}

/** Read `#runs/monday`, `#compare/monday,tuesday` or `#tasks/plates/versions/v.2`. Returns null if it names no page. */
export function parseLink(hash: string): Link | null {
  const [, first = "", rest = ""] = /^#([^/]*)\/?(.*)$/s.exec(hash) ?? [];
  const page = Object.hasOwn(PAGES, first) ? (first as PageName) : null;
  if (page === null) {
    return null;
  }
  if (page === "tasks") {
    return parseTaskLink(rest);
  }
  const names = readNames(rest);
  const section = MOVED[page];
  if (section !== undefined) {
    return { place: "task", page: "tasks", task: names[0] ?? null, section, names: names.slice(1) };
  }
  return { place: PAGES[page], page, task: null, section: "overview", names };
}

/** Read what follows `#tasks/`. Without a task it is the list of tasks. */
function parseTaskLink(rest: string): Link | null {
  const [first = "", second, ...others] = rest.split("/");
  const [task] = readNames(first);
  if (task === undefined) {
    return parseLink(linkTo("overview"));
  }
  const section = SECTIONS.find((one) => one === second) ?? "overview";
  return { place: "task", page: "tasks", task, section, names: readNames(others.join("/")) };
}

function readNames(text: string): readonly string[] {
  const names = text.split(",").map(decoded);
  // "." and ".." would change the path of a request.
  return [...new Set(names.filter((name) => !/^\.{0,2}$/.test(name)))];
}

/** Return the link to a task's page, to one of its sections, or to something within a section. */
export function linkToTask(task: string, section: Section = "overview", ...names: readonly string[]): string {
  const page = linkTo("tasks", task);
  if (names.length > 0) {
    return `${page}/${section}/${names.map(encodeURIComponent).join(",")}`;
  }
  return section === "overview" ? page : `${page}/${section}`;
}

export function linkTo(page: PageName, ...names: readonly string[]): string {
  return names.length === 0 ? `#${page}` : `#${page}/${names.map(encodeURIComponent).join(",")}`;
}

function decoded(name: string): string {
  try {
    return decodeURIComponent(name);
  } catch {
    return name; // a "%" that encodes nothing stands for itself
  }
}
