/**
 * What stands above a page: the entries of the navigation, the way back to a task, the heading, and the tabs below it.
 */

import { linkTo, linkToTask, type PlaceName, type Section } from "./links";
import { block, fill, make } from "./page/elements";
import type { Rights } from "./signin/rights";

interface Tab {
  readonly place: PlaceName;
  readonly text: string;
  readonly href: string;
}

/** The entries of the navigation. Five fit into one row of a phone. An entry with several places shows them as tabs. */
const ENTRIES: readonly (readonly [text: string, ...tabs: Tab[]])[] = [
  ["Tasks", { place: "task", text: "Tasks", href: linkTo("overview") }],
  ["Runs", { place: "watch", text: "Runs", href: linkTo("runs") }],
  [
    "Clients",
    { place: "devices", text: "Devices", href: linkTo("devices") },
    { place: "sites", text: "Sites", href: linkTo("sites") },
  ],
  [
    "Try",
    { place: "see", text: "Detection", href: linkTo("detection") },
    { place: "learn", text: "Handwriting", href: linkTo("handwriting") },
    { place: "predict", text: "Predict", href: linkTo("predict") },
    { place: "review", text: "Feedback", href: linkTo("feedback") },
  ],
  ["Changes", { place: "changes", text: "Changes", href: linkTo("changes") }],
];

const SECTION_TEXTS: Readonly<Record<Section, string>> = {
  overview: "Overview",
  runs: "Runs",
  versions: "Versions",
  clients: "Clients",
  try: "Try",
};

/** Show the entries that lead to the `open` places, and the tabs of the entry that the `shown` place belongs to. */
export function showNavigation(open: readonly PlaceName[], shown: PlaceName): void {
  const entries = ENTRIES.flatMap(([text, ...all]) => {
    const tabs = all.filter(({ place }) => open.includes(place));
    const [first] = tabs;
    return first === undefined ? [] : [{ text: tabs.length === 1 ? first.text : text, href: first.href, tabs }];
  });
  const current = entries.find(({ tabs }) => tabs.some(({ place }) => place === (shown === "home" ? "task" : shown)));
  showLinks(
    "entries",
    entries.map((entry) => [entry.href, entry.text, entry === current]),
  );
  const tabs = current === undefined || current.tabs.length === 1 ? [] : current.tabs;
  // A task's view shows its own tabs, and replacing them in between would take the focus from them.
  if (shown !== "task") {
    showLinks(
      "sections",
      tabs.map(({ href, text, place }) => [href, text, place === shown]),
    );
  }
  showLinks("trail", []);
}

/**
 * Show a task's sections as tabs, and the way back. `isBelow` tells that the page is one run, version or device of it.
 */
export function showTaskNavigation(task: string, current: Section, rights: Rights, isBelow: boolean): void {
  const sections = listSections(rights);
  showLinks(
    "sections",
    sections.map((section) => [linkToTask(task, section), SECTION_TEXTS[section], section === current]),
  );
  const home: Shown = [linkTo("overview"), "Tasks", false];
  showLinks("trail", isBelow ? [home, [linkToTask(task), task, false]] : [home]);
}

/** List the sections of a task that a user may open. */
export function listSections({ operates }: Rights): readonly Section[] {
  return (Object.keys(SECTION_TEXTS) as Section[]).filter((section) => operates || section !== "clients");
}

/** Set the page's heading and the name of the browser's tab. */
export function showTitle(title: string, current?: Section): void {
  block("title").textContent = title;
  const section = current === undefined || current === "overview" ? "" : `${SECTION_TEXTS[current]} - `;
  document.title = `${section}${title} - Edgetrain`;
}

type Shown = readonly [href: string, text: string, isCurrent: boolean];

/** Fill the row of links with this id. Links that are there already are kept, so that they keep the focus. */
function showLinks(id: string, links: readonly Shown[]): void {
  const row = block(id);
  const present = [...row.querySelectorAll("a")];
  if (present.map((one) => one.getAttribute("href")).join() !== links.map(([href]) => href).join()) {
    fill(row, ...links.map(([href, text]) => make("a", { href }, text)));
  }
  row.querySelectorAll("a").forEach((one, at) => {
    one.ariaCurrent = links[at]?.[2] ? "page" : null;
  });
  row.hidden = links.length === 0;
}
