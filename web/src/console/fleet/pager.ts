/** Moves through the pages of a long list, and holds only one of them. */

import type { Page } from "./fleet";

export class Pager<Member> {
  page: Page<Member> & { readonly total?: number } = { members: [], next: null, isComplete: true };
  prefix = "";
  /** The positions of all pages up to the one that is shown. */
  #positions: readonly (string | null)[] = [null];
  /** Incremented for each request, so that only the last one counts. */
  #turn = 0;

  constructor(private readonly fetchPage: (prefix: string, next: string | null) => Promise<Pager<Member>["page"]>) {}

  /** Number of the page, from 1. */
  get number(): number {
    return this.#positions.length;
  }

  search(prefix: string): Promise<void> {
    return this.#go(prefix, [null]);
  }

  forward(): Promise<void> {
    return this.page.next === null ? Promise.resolve() : this.#go(this.prefix, [...this.#positions, this.page.next]);
  }

  back(): Promise<void> {
    return this.#go(this.prefix, this.#positions.slice(0, Math.max(this.number - 1, 1)));
  }

  reload(): Promise<void> {
    return this.#go(this.prefix, this.#positions);
  }

  /** Fetch the shown page again without the user's wish. Whatever the user does meanwhile wins. */
  async update(): Promise<void> {
    const shown = this.page;
    const page = await this.fetchPage(this.prefix, this.#positions.at(-1) ?? null);
    if (this.page === shown) {
      this.page = page;
    }
  }

  /** Fetch a page. If that fails, the pager stays where it was. */
  async #go(prefix: string, positions: readonly (string | null)[]): Promise<void> {
    const turn = ++this.#turn;
    const page = await this.fetchPage(prefix, positions.at(-1) ?? null);
    if (turn === this.#turn) {
      [this.page, this.prefix, this.#positions] = [page, prefix, positions];
    }
  }
}
