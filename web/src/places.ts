/** The app's places. The URL determines which one is shown. */

import { type Link, type PlaceName, parseLink } from "./links";
import { showNavigation, showTitle } from "./navigation";
import { block } from "./page/elements";

export interface Place {
  readonly name: PlaceName;
  readonly title: string;
  /** Called each time that a link to the place is opened. */
  readonly entered?: (link: Link) => void;
  /** Called each time that the user opens another link. */
  readonly left?: () => void;
}

export class Places {
  #shown: Place | null = null;

  /** Show the place that the URL names. If it names none of the `open` places, the link `landing` is shown. */
  constructor(
    private readonly open: readonly Place[],
    private readonly landing: string,
    /** Called after the landing was shown for a place that is not open. */
    private readonly refused: (place: PlaceName) => void,
  ) {
    addEventListener("hashchange", () => {
      this.#go();
      scrollTo(0, 0);
      if (!document.activeElement?.closest("header, #sections")) {
        block("title").focus({ preventScroll: true }); // the link that had the focus is gone
      }
    });
    // As a link it would change the URL, and so leave the place.
    block("skip-link").addEventListener("click", (event) => {
      event.preventDefault();
      block("main").focus();
    });
    this.#go();
  }

  /** Leave the place that is shown, which stops its camera and its polls. */
  close(): void {
    this.#shown?.left?.();
    this.#shown = null;
  }

  #go(hash = location.hash): void {
    const link = parseLink(hash);
    const next = this.open.find(({ name }) => name === link?.place);
    if (link === null || next === undefined) {
      this.#go(this.landing);
      if (link !== null) {
        this.refused(link.place);
      }
      return;
    }
    this.#shown?.left?.();
    this.#shown = next;
    for (const place of this.open) {
      block(`at-${place.name}`).hidden = place !== next;
    }
    document.body.dataset["place"] = next.name;
    showNavigation(
      this.open.map(({ name }) => name),
      next.name,
    );
    showTitle(link.task ?? next.title);
    next.entered?.(link);
  }
}
