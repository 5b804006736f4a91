/** Stores the record of what was sent in this browser, encrypted for its account, as the drawings are. */

import { type Encrypted, Vault } from "../vault";
import type { Log, LoggedEvent } from "./record";

/** The files of an account's newest updates are kept up to this size in all. Their figures are kept for good. */
export const MAX_FILE_BYTES = 50e6;
const FAILURES = { shut: "record-failed", full: "record-failed" } as const;

/** The account's tag, the file's place in the order, the update's id, and the size. The keys alone decide what goes. */
type FileKey = [tag: string, place: number, id: string, bytes: number];

export class StoredLog implements Log {
  readonly #events = new Vault("sent", FAILURES);
  readonly #files = new Vault("sent-files", FAILURES);
  /** The id of the last row that was read. */
  #last = 0;

  constructor(
    private readonly person: string,
    private readonly maxFileBytes = MAX_FILE_BYTES,
  ) {}

  async add(event: LoggedEvent): Promise<void> {
    const cipher = await this.#events.cipherOf(this.person);
    const row = await cipher.encrypt(new TextEncoder().encode(JSON.stringify(event)));
    await this.#events.transact("readwrite", (store) => store.add(row));
  }

  async readNew(): Promise<readonly LoggedEvent[]> {
    const cipher = await this.#events.cipherOf(this.person);
    const read = await this.#events.transact("readonly", (store) =>
      store.getAll(IDBKeyRange.lowerBound(this.#last, true)),
    );
    const rows: (Encrypted & { readonly id: number })[] = read.result;
    const own = await Promise.all(rows.filter(({ tag }) => tag === cipher.tag).map(cipher.decrypt));
    this.#last = rows.at(-1)?.id ?? this.#last;
    return own.map((plain) => JSON.parse(new TextDecoder().decode(plain)) as LoggedEvent);
  }

  async addFile(id: string, file: Uint8Array<ArrayBuffer>): Promise<void> {
    const cipher = await this.#files.cipherOf(this.person);
    const keys = await this.#listFiles(cipher.tag);
    const key: FileKey = [cipher.tag, (keys.at(-1)?.[1] ?? 0) + 1, id, file.length];
    const row = { id: key, ...(await cipher.encrypt(file)) };
    await this.#files.transact("readwrite", (store) => {
      let total = file.length;
      for (const older of keys.toReversed()) {
        total += older[3];
        if (total > this.maxFileBytes) {
          store.delete(older);
        }
      }
      store.add(row);
    });
  }

  async findFile(id: string): Promise<Uint8Array<ArrayBuffer> | null> {
    const cipher = await this.#files.cipherOf(this.person);
    const key = (await this.#listFiles(cipher.tag)).find((one) => one[2] === id);
    if (key === undefined) {
      return null;
    }
    const row: Encrypted | undefined = (await this.#files.transact("readonly", (store) => store.get(key))).result;
    return row === undefined ? null : new Uint8Array(await cipher.decrypt(row));
  }

  /** Return the keys of an account's files, oldest first. */
  async #listFiles(tag: string): Promise<readonly FileKey[]> {
    const keys = await this.#files.transact("readonly", (store) =>
      store.getAllKeys(IDBKeyRange.bound([tag], [tag, Number.POSITIVE_INFINITY])),
    );
    return keys.result as FileKey[];
  }
}
