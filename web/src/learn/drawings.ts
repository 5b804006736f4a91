/**
 * Stores drawings in this browser's IndexedDB, and nowhere else.
 *
 * A person's drawings are encrypted for their account.
 * Those of a visitor who has not signed in are plain, and a person can take them over.
 */

import { type Cipher, type Encrypted, Vault } from "../vault";
import type { Drawing } from "./drawing";

/** A person by their account's id, or a visitor by the epoch in which they draw (`signin/shared.ts`). */
export type Owner = { readonly person: string } | { readonly visitor: string };

type Content = Omit<Drawing, "id">;
type Plain = Content & { readonly visitor?: string };
type Row = (Plain | Encrypted) & { readonly id: number };

/** One owner's drawings. All methods throw `Failure`. */
export class Drawings {
  readonly #vault = new Vault("drawings", { shut: "drawings-shut", full: "drawings-full" });

  constructor(private readonly owner: Owner) {}

  /** Return the owner's drawings, oldest first. */
  async all(): Promise<Drawing[]> {
    const rows = await this.#readRows();
    if ("visitor" in this.owner) {
      const { visitor } = this.owner;
      const own = rows.filter(isPlain).filter((row) => row.visitor === visitor);
      return own.map(({ id, letter, pixels }) => ({ id, letter, pixels }));
    }
    const cipher = await this.#vault.cipherOf(this.owner.person);
    const own = rows.filter((row): row is Row & Encrypted => "tag" in row && row.tag === cipher.tag);
    return Promise.all(own.map(async (row) => ({ id: row.id, ...(await decrypt(row, cipher)) })));
  }

  async add(letter: string, pixels: Uint8Array): Promise<void> {
    this.#vault.requestPersistence();
    const row = await this.#pack({ letter, pixels });
    await this.#vault.transact("readwrite", (store) => store.add(row));
  }

  async delete(drawings: readonly { readonly id: number }[]): Promise<void> {
    await this.#vault.transact("readwrite", (store) => drawings.map(({ id }) => store.delete(id)));
  }

  /** Return the drawings that belong to no account, if the owner is a person, who could take them over. */
  async unclaimed(): Promise<Drawing[]> {
    return "person" in this.owner ? (await this.#readRows()).filter(isPlain) : [];
  }

  /** Make drawings the owner's. */
  async claim(drawings: readonly Drawing[]): Promise<void> {
    const rows = await Promise.all(drawings.map(async (one) => ({ id: one.id, ...(await this.#pack(one)) })));
    await this.#vault.transact("readwrite", (store) => rows.map((row) => store.put(row)));
  }

  async #pack({ letter, pixels }: Content): Promise<Plain | Encrypted> {
    if ("visitor" in this.owner) {
      return { letter, pixels, visitor: this.owner.visitor };
    }
    const cipher = await this.#vault.cipherOf(this.owner.person);
    return cipher.encrypt(new TextEncoder().encode(JSON.stringify([letter, [...pixels]])));
  }

  async #readRows(): Promise<Row[]> {
    return (await this.#vault.transact("readonly", (store) => store.getAll())).result;
  }
}

function isPlain(row: Row): row is Row & Plain {
  return "pixels" in row;
}

async function decrypt(row: Encrypted, cipher: Cipher): Promise<Content> {
  const [letter, pixels] = JSON.parse(new TextDecoder().decode(await cipher.decrypt(row))) as [string, number[]];
  return { letter, pixels: Uint8Array.from(pixels) };
}
