/** Lets users draw letters, and store, export, load and delete their drawings. */

import { Failure, failureOf } from "../failures";
import { FILE_BYTES } from "../limits";
import { block, button, element, input, setText } from "../page/elements";
import type { Notice } from "../page/notice";
import { saveFile } from "../page/saving";
import { counted } from "../page/words";
import { Album } from "./album";
import { type Drawing, imageOf, LETTERS } from "./drawing";
import type { Drawings } from "./drawings";
import type { Subject } from "./guess_view";
import type { Guess } from "./guesser";
import { drawingsIn, leafOf } from "./leaf";
import { Pad } from "./pad";
import { changeWords, countWords, lettersWords, loadedWords, nextLetter } from "./words";

const FILE = "my-drawings.json";

export class Sketchbook {
  readonly #letter = element("letter", HTMLSelectElement);
  readonly #keep = button("keep");
  readonly #wipe = button("wipe");
  readonly #count = block("drawings-count");
  readonly #tools = block("drawings-tools");
  readonly #status = block("pad-status");
  readonly #pad = new Pad(
    (moved) => {
      this.#mark();
      this.changed(moved);
    },
    (words) => {
      this.#status.textContent = words;
    },
  );
  readonly #album = new Album(
    (drawing) => void this.#change(() => this.store.delete([drawing]), `Deleted one ${drawing.letter}.`),
  );
  /** Its messages are empty: they only make the other tabs load the drawings, so that none trains on deleted ones. */
  readonly #tabs = new BroadcastChannel("edgetrain.drawings");
  #letters: readonly string[] = [];
  #drawings: readonly Drawing[] = [];
  /** Drawings in this browser that belong to no account. They are only counted, until a person takes them over. */
  #unclaimed: readonly Drawing[] = [];
  /** False while the user only looks at the page, so that no model is downloaded for it. */
  #used = false;

  /** `changed` is called after each change of the pad or the drawings, with true if a line only got longer. */
  constructor(
    private readonly store: Drawings,
    private readonly notice: Notice,
    private readonly changed: (moved: boolean) => void,
  ) {
    this.#keep.addEventListener("click", () => void this.#save());
    this.#wipe.addEventListener("click", () => this.#pad.clear());
    button("save-drawings").addEventListener("click", () => saveFile(FILE, leafOf(this.#drawings), "application/json"));
    button("delete-drawings").addEventListener("click", () => this.#deleteAll(this.#drawings));
    button("delete-unclaimed").addEventListener("click", () => this.#deleteAll(this.#unclaimed));
    button("claim").addEventListener("click", () => {
      void this.#change(() => store.claim(this.#unclaimed), "They are among your drawings now.");
      this.#letter.focus();
    });
    const chooser = input("load-drawings");
    chooser.addEventListener("change", () => {
      const file = chooser.files?.[0];
      chooser.value = ""; // or the same file could not be chosen again
      if (file !== undefined) {
        void this.#load(file);
      }
    });
    this.#tabs.addEventListener("message", () => void this.#show(""));
    this.letters = LETTERS;
    this.#mark();
  }

  get drawings(): readonly Drawing[] {
    return this.#drawings;
  }

  /** The image on the pad, or else the newest drawing that was saved or trained on during this visit. */
  get subject(): Subject | null {
    if (this.#pad.lines.length > 0) {
      return { pixels: imageOf(this.#pad.lines), saved: false };
    }
    const last = this.#used ? this.#drawings.at(-1) : undefined;
    return last === undefined ? null : { pixels: last.pixels, saved: true };
  }

  /** Show below the drawings how a round changed the model's guesses. */
  showGuesses(round: number, guesses: ReadonlyMap<Drawing, Guess>): void {
    this.#used = true;
    this.#album.showGuesses(guesses);
    setText(block("drawings-guesses"), changeWords(round, guesses));
  }

  /** The letters that users can choose from. */
  set letters(letters: readonly string[]) {
    if (letters.join() !== this.#letters.join()) {
      const chosen = this.#letter.value;
      this.#letters = letters;
      this.#letter.replaceChildren(...letters.map((letter) => new Option(letter)));
      const isInUse = this.#pad.lines.length > 0 && letters.includes(chosen);
      this.#letter.value = isInUse ? chosen : nextLetter(letters, this.#drawings);
      block("pad-title").textContent = `Draw ${lettersWords(letters)}`;
    }
  }

  /** Load the drawings, which may have been changed in another tab. */
  async open(): Promise<void> {
    await this.#show("");
    this.#letter.value = nextLetter(this.#letters, this.#drawings);
  }

  async #save(): Promise<void> {
    const { lines } = this.#pad;
    if (lines.length === 0) {
      return;
    }
    const letter = this.#letter.value;
    const pixels = imageOf(lines);
    this.#pad.clear();
    this.#used = true;
    await this.#change(() => this.store.add(letter, pixels), `Saved your ${letter}.`);
    this.#letter.value = nextLetter(this.#letters, this.#drawings);
  }

  /** Add the drawings of a file, except those that are already here. */
  async #load(file: File): Promise<void> {
    let done = "";
    try {
      if (file.size > FILE_BYTES) {
        throw new Failure("file-too-large");
      }
      const inFile = drawingsIn(await file.text());
      const keyOf = ({ letter, pixels }: Omit<Drawing, "id">) => `${letter} ${pixels.join()}`;
      const known = new Set((await this.store.all()).map(keyOf));
      const added = inFile.filter((drawing) => !known.has(keyOf(drawing)));
      for (const { letter, pixels } of added) {
        await this.store.add(letter, pixels);
      }
      this.notice.clear();
      done = loadedWords(added.length, inFile.length);
    } catch (error) {
      this.notice.show(failureOf(error));
    }
    // Some drawings may have been added before an error.
    this.#tabs.postMessage(null);
    await this.#show(done);
  }

  /** Change the stored drawings, then show them in all tabs. */
  async #change(work: () => Promise<unknown>, done: string): Promise<void> {
    try {
      await work();
    } catch (error) {
      this.notice.show(failureOf(error));
      return;
    }
    this.#tabs.postMessage(null);
    await this.#show(done);
  }

  /** Load and show the stored drawings. */
  async #show(done: string): Promise<void> {
    try {
      this.#drawings = await this.store.all();
      this.#unclaimed = await this.store.unclaimed();
    } catch (error) {
      this.notice.show(failureOf(error));
      return;
    }
    this.#status.textContent = done;
    this.#album.show(this.#drawings);
    this.#count.textContent = countWords(this.#drawings.length);
    this.#tools.hidden = this.#drawings.length === 0;
    block("unclaimed").hidden = this.#unclaimed.length === 0;
    block("unclaimed-count").textContent = String(this.#unclaimed.length);
    this.changed(false);
  }

  #deleteAll(drawings: readonly Drawing[]): void {
    if (confirm(`Delete all ${drawings.length} drawings? This page has no other copy.`)) {
      void this.#change(() => this.store.delete(drawings), `Deleted ${counted(drawings.length, "drawing")}.`);
      this.#letter.focus(); // the button with the focus is hidden now
    }
  }

  #mark(): void {
    const empty = String(this.#pad.lines.length === 0);
    this.#keep.ariaDisabled = empty;
    this.#wipe.ariaDisabled = empty;
  }
}
