/** Stores a person's corrections and reviews in this browser, until the service has them. */

import type { Correction, Decision } from "../api";
import type { PreparedImage } from "../image";
import { type Cipher, type Encrypted, Vault } from "../vault";
import type { LabelledBox } from "./geometry";

interface Common {
  readonly id: string;
  /** False for a draft. Work that is ready may have reached the service, so it never changes. */
  readonly isReady: boolean;
}

export interface CorrectionWork extends Common, Correction {
  readonly kind: "correction";
  readonly labels: readonly string[];
  readonly image: Omit<PreparedImage, "blob">;
  /** Id under which the service stores the image for a day; null if it does not store it. */
  readonly imageId: string | null;
  /** True if the boxes are no longer those that the editor first showed. */
  readonly isEdited: boolean;
}

/** Return a correction with the editor's boxes. */
export function withBoxes(work: CorrectionWork, boxes: readonly LabelledBox[]): CorrectionWork {
  return { ...work, boxes, isEdited: work.isEdited || JSON.stringify(boxes) !== JSON.stringify(work.boxes) };
}

/** Its `id` is that of the correction that is reviewed. */
export interface ReviewWork extends Common {
  readonly kind: "review";
  readonly task: string;
  /** Null if the reviewer has not changed them. */
  readonly boxes: readonly LabelledBox[] | null;
  /** Null in a draft. */
  readonly decision: Decision | null;
}

export type Work = CorrectionWork | ReviewWork;

/** One person's work. An image has a separate row, so that an edit does not write it again. Methods throw `Failure`. */
export class SavedWork {
  readonly #vault = new Vault("corrections", { shut: "work-shut", full: "work-full" });
  readonly #cipher: Promise<Cipher>;
  /** Work that the browser has refused to store. It can still be sent while this page is open. */
  readonly #unsaved = new Map<string, { readonly work: Work; readonly image: Blob | null }>();

  constructor(person: string) {
    this.#cipher = this.#vault.cipherOf(person);
  }

  /** Return whether work would be lost with this page. */
  isUnsaved(id: string): boolean {
    return this.#unsaved.has(id);
  }

  async list(): Promise<Work[]> {
    const unsaved = [...this.#unsaved.values()].map(({ work }) => work);
    try {
      const { tag } = await this.#cipher;
      // An array sorts after every string.
      const own = () => IDBKeyRange.bound([tag, "work"], [tag, "work", []]);
      const { result } = await this.#vault.transact("readonly", (store) => store.getAll(own()));
      const stored = await Promise.all(result.map((row) => this.#parse(row)));
      return [...unsaved, ...stored.filter(({ id }) => !this.isUnsaved(id))];
    } catch (error) {
      if (unsaved.length === 0) {
        throw error;
      }
      return unsaved;
    }
  }

  async get(id: string): Promise<Work | undefined> {
    if (this.isUnsaved(id)) {
      return this.#unsaved.get(id)?.work;
    }
    const row = await this.#read("work", id);
    return row && this.#parse(row);
  }

  /** Return a correction's image. */
  async imageOf(id: string): Promise<Blob> {
    const unsaved = this.#unsaved.get(id)?.image;
    if (unsaved) {
      return unsaved;
    }
    const row = (await this.#read("image", id)) as Encrypted; // it is written and deleted together with its work
    return new Blob([await (await this.#cipher).decrypt(row)], { type: "image/jpeg" });
  }

  /**
   * Store work, and its image unless that is stored. Returns false, and changes nothing, if work with this id is ready.
   * If this throws, the work is kept in memory.
   */
  async put(work: Work, image: Blob | null): Promise<boolean> {
    try {
      const earlier = await this.get(work.id);
      if (earlier?.isReady) {
        return false;
      }
      await this.#write(work, earlier === undefined || this.isUnsaved(work.id) ? image : null);
      this.#unsaved.delete(work.id);
      return true;
    } catch (error) {
      this.#unsaved.set(work.id, { work, image });
      throw error;
    }
  }

  /** Make work that was ready a draft again. */
  async reopen(work: Work): Promise<void> {
    const draft = { ...work, isReady: false };
    const unsaved = this.#unsaved.get(work.id);
    if (unsaved === undefined) {
      await this.#write(draft, null);
    } else {
      this.#unsaved.set(work.id, { ...unsaved, work: draft });
    }
  }

  async delete(id: string): Promise<void> {
    const { tag } = await this.#cipher;
    const wasUnsaved = this.#unsaved.delete(id);
    try {
      await this.#vault.transact("readwrite", (store) => [
        store.delete([tag, "work", id]),
        store.delete([tag, "image", id]),
      ]);
    } catch (error) {
      if (!wasUnsaved) {
        throw error;
      }
    }
  }

  /** Ask the browser not to delete the work when it needs space. */
  requestPersistence(): void {
    this.#vault.requestPersistence();
  }

  async #write(work: Work, image: Blob | null): Promise<void> {
    const { tag, encrypt } = await this.#cipher;
    const rows = [{ id: [tag, "work", work.id], ...(await encrypt(new TextEncoder().encode(JSON.stringify(work)))) }];
    if (image !== null) {
      rows.push({ id: [tag, "image", work.id], ...(await encrypt(await image.arrayBuffer())) });
    }
    await this.#vault.transact("readwrite", (store) => rows.map((row) => store.put(row)));
  }

  async #read(part: "work" | "image", id: string): Promise<Encrypted | undefined> {
    const { tag } = await this.#cipher;
    return (await this.#vault.transact("readonly", (store) => store.get([tag, part, id]))).result;
  }

  async #parse(row: Encrypted): Promise<Work> {
    return JSON.parse(new TextDecoder().decode(await (await this.#cipher).decrypt(row))) as Work;
  }
}
