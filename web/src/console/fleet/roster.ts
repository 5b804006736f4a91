/** A list of devices or sites: search, pages, and the buttons that suspend and revoke. It keeps itself up to date. */

import { type Child, make, setText, withCode } from "../../page/elements";
import { counted } from "../../page/words";
import { disconnectedWords, poll, wait } from "../../retrying";
import { ask } from "../dialog";
import { ago, moment } from "../numbers";
import { badge, field, link, nameField, statusLine, type Tone, toolbar } from "../parts";
import type { Screen } from "../screen";
import { type Column, Table } from "../table";
import type { Change, Members, Page } from "./fleet";
import { Pager } from "./pager";

interface Member {
  readonly name: string;
  readonly software: string | null;
}

/** A change, in words. Without the changed `member`, the page is loaded again. */
export interface Outcome<M> {
  readonly words: string;
  readonly member?: M;
}

export interface Tool<M> {
  readonly text: string;
  readonly label: string;
  readonly work: () => Promise<Outcome<M> | null>;
}

/** What differs between devices and sites. */
export interface Kind<M extends Member> {
  readonly noun: "device" | "site";
  readonly about: string;
  readonly columns: readonly Column<M>[];
  /** The link to a member's own page. */
  readonly linkTo?: (member: M) => string;
  /** Fetches a page of only some members, which cannot be searched. */
  readonly fetchPage?: (next: string | null) => Promise<Page<M>>;
  readonly lastSeen: (member: M) => Child;
  readonly stateOf: (member: M) => readonly [string, Tone];
  readonly changesOf: (member: M) => readonly Change[];
  /** What a suspension does, and a revocation. */
  readonly suspension: string;
  readonly revocation: string;
  /** Further buttons of a member. Their work returns what it has changed, or null. */
  readonly toolsOf?: (member: M) => readonly Tool<M>[];
  /** The button that adds a member. */
  readonly add: readonly [text: string, work: () => Promise<void>];
}

export const BUTTONS: Readonly<Record<Change, string>> = { suspend: "Suspend", resume: "Restore", revoke: "Revoke" };

/** Seconds between two requests for the shown page, and the requests after which its times are worded anew. */
const SECONDS = 5;
const TURNS_OF_TIMES = 12;

export class Roster<M extends Member> {
  readonly #pager: Pager<M>;
  readonly #table: Table<M>;
  readonly #status = statusLine("roster-status");
  readonly #place = make("p", { className: "hint", role: "status" });
  readonly #connection = statusLine("roster-connection");
  readonly #back: HTMLButtonElement;
  readonly #forward: HTMLButtonElement;

  constructor(
    private readonly screen: Screen,
    private readonly members: Members<M>,
    private readonly kind: Kind<M>,
  ) {
    this.#pager = new Pager((prefix, next) => kind.fetchPage?.(next) ?? members.page(prefix, next));
    const columns: readonly Column<M>[] = [
      {
        title: "Name",
        cell: (member) => make("strong", {}, kind.linkTo ? link(kind.linkTo(member), member.name) : member.name),
      },
      { title: "State", cell: (member) => badge(...kind.stateOf(member)) },
      { title: "Last seen", cell: kind.lastSeen },
      { title: "Software", look: "version", cell: ({ software }) => software },
      ...kind.columns,
      { title: "Actions", look: "tools", cell: (member) => this.#tools(member) },
    ];
    this.#table = new Table(kind.noun === "site" ? "Sites" : "Devices", columns, members.idOf);
    this.#back = screen.button("Previous", () => this.#turn(this.#pager.back()));
    this.#forward = screen.button("Next", () => this.#turn(this.#pager.forward()));
  }

  /** Load the first page, and show the view. */
  async open(): Promise<void> {
    const { top, list } = await this.load();
    this.screen.show(top, make("div", { className: "card" }, ...list));
  }

  /** Load the first page, and return the row above the list, with these further `tools`, and the list's parts. */
  async load(...tools: readonly Child[]): Promise<{ readonly top: HTMLElement; readonly list: readonly Child[] }> {
    const { screen, kind } = this;
    await this.#turn(this.#pager.search(""));
    void screen.load(() => this.#follow());
    const prefix = Object.assign(nameField(false), { type: "search" });
    const submit = make("button", { type: "submit" }, "Search");
    const search = make("form", { className: "search", role: "search" }, field("Name begins with", prefix), submit);
    search.addEventListener("submit", (event) => {
      event.preventDefault();
      void screen.change(() => this.#turn(this.#pager.search(prefix.value)));
    });
    const [text, add] = kind.add;
    const adding = screen.button(text, () => add().then(() => this.#turn(this.#pager.reload())), { look: "primary" });
    return {
      top: toolbar(make("p", { className: "lead" }, kind.about), adding, ...tools),
      list: [
        kind.fetchPage === undefined && search,
        this.#status,
        this.#connection,
        this.#table.element,
        toolbar(this.#place, this.#back, this.#forward),
      ],
    };
  }

  /**
   * Show newcomers and changes until the user leaves.
   * A dialog stops that, because its button has to get the focus back.
   */
  async #follow(): Promise<void> {
    const { signal } = this.screen;
    const isWatched = () => !document.hidden && document.querySelector("dialog[open]") === null;
    let turns = 0;
    const check = async () => {
      if (isWatched()) {
        await this.#pager.update();
        setText(this.#connection, "");
      }
      if (isWatched()) {
        turns += 1;
        this.#draw(turns % TURNS_OF_TIMES === 0);
      }
      return SECONDS;
    };
    await wait(SECONDS, signal);
    await poll(check, (failure) => setText(this.#connection, disconnectedWords(failure)), signal);
  }

  async #turn(moving: Promise<void>): Promise<void> {
    await moving;
    setText(this.#status, "");
    this.#draw(true);
  }

  #draw(anew: boolean): void {
    const { page, prefix, number } = this.#pager;
    const { noun } = this.kind;
    const hasPages = number > 1 || page.next !== null;
    const none = prefix === "" ? `No ${noun} has joined yet.` : `No ${noun}'s name begins with ${prefix}.`;
    const count = hasPages
      ? `Page ${number}: ${counted(page.members.length, noun)}.`
      : `${counted(page.members.length, noun)}.`;
    this.#table.show(page.members, { anew });
    setText(this.#place, page.members.length === 0 && !hasPages ? none : count);
    const hadFocus = document.activeElement;
    this.#back.hidden = number === 1;
    this.#forward.hidden = page.next === null;
    if (hadFocus instanceof HTMLElement && hadFocus.hidden) {
      (hadFocus === this.#back ? this.#forward : this.#back).focus();
    }
  }

  #tools(member: M): Child {
    const buttons = this.kind.changesOf(member).map((change) =>
      this.screen.button(BUTTONS[change], () => this.#change(member, change), {
        label: `${BUTTONS[change]} ${member.name}`,
        look: change === "revoke" ? "bad" : "",
      }),
    );
    const further = (this.kind.toolsOf?.(member) ?? []).map(({ text, label, work }) =>
      this.screen.button(text, async () => this.#show(await work()), { label }),
    );
    return buttons.length > 0 && make("div", {}, ...buttons, ...further);
  }

  async #change(member: M, change: Change): Promise<void> {
    const changed = change === "revoke" ? await this.#revoke(member) : await this.members.change(member, change);
    if (changed === null) {
      return;
    }
    const words = {
      suspend: `is suspended. ${this.kind.suspension}`,
      resume: "gets work again.",
      revoke: "is revoked.",
    };
    await this.#show({ words: `${member.name} ${words[change]}`, member: changed });
  }

  async #show(outcome: Outcome<M> | null): Promise<void> {
    if (outcome === null) {
      return;
    }
    const { words, member: changed } = outcome;
    if (changed === undefined) {
      await this.#turn(this.#pager.reload());
    } else {
      const { idOf } = this.members;
      const { page } = this.#pager;
      this.#pager.page = { ...page, members: page.members.map((one) => (idOf(one) === idOf(changed) ? changed : one)) };
      this.#table.show(this.#pager.page.members);
    }
    setText(this.#status, words);
  }

  /** Revoke a member after the user has typed its name. */
  #revoke(member: M): Promise<M | null> {
    const typed = confirmationField(member.name);
    const content = [
      make("p", {}, make("strong", {}, "This cannot be undone. "), this.kind.revocation),
      field(`Type the ${this.kind.noun}'s name to confirm`, typed),
    ];
    const work = () => this.members.change(member, "revoke", typed.value);
    return ask({ title: `Revoke ${member.name}?`, content, action: "Revoke", final: true, work }, this.screen.signal);
  }
}

/** Create a field that is valid only when it has this name. */
export function confirmationField(name: string): HTMLInputElement {
  const typed = make("input", {
    type: "text",
    required: true,
    autocomplete: "off",
    autocapitalize: "off",
    spellcheck: false,
  });
  typed.addEventListener("input", () =>
    typed.setCustomValidity(typed.value === name ? "" : `Type ${name} to confirm.`),
  );
  return typed;
}

export function timeAgo(time: string): HTMLElement {
  return make("time", { dateTime: time, title: moment(time) }, ago(time));
}

/** Show several texts in one cell; null if there are none. */
export function lines(texts: readonly Child[]): Child {
  return (
    texts.length > 0 && make("ul", { className: "lines" }, ...texts.map((text) => make("li", {}, ...withCode(text))))
  );
}
