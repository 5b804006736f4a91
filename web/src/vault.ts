/**
 * A database in this browser for what people make, which stays with their accounts.
 *
 * A person's rows outlast a sign-out, encrypted with a key from their account's random id, which only a sign-in gives.
 */

import { Failure, type FailureKind } from "./failures";
import { challengeOf } from "./signin/pkce";

export interface Encrypted {
  /** The same for all rows of a person. It does not reveal their key. */
  readonly tag: string;
  readonly iv: Uint8Array<ArrayBuffer>;
  readonly data: ArrayBuffer;
}

/** Finds, writes and reads one person's rows. */
export interface Cipher {
  readonly tag: string;
  encrypt(plain: BufferSource): Promise<Encrypted>;
  decrypt(row: Encrypted): Promise<ArrayBuffer>;
}

/** Its rows have their keys in the field `id`. A row without one gets the next number. */
export class Vault {
  #isPersistenceRequested = false;

  /** `failures` are thrown if the browser stores nothing for this page, and if it has no room left. */
  constructor(
    private readonly name: string,
    private readonly failures: { readonly shut: FailureKind; readonly full: FailureKind },
  ) {}

  async cipherOf(person: string): Promise<Cipher> {
    const bytes = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(`${this.name}' key ${person}`));
    const key = await crypto.subtle.importKey("raw", bytes, "AES-GCM", false, ["encrypt", "decrypt"]);
    const tag = await challengeOf(`${this.name}' tag ${person}`);
    return {
      tag,
      encrypt: async (plain) => {
        const iv = crypto.getRandomValues(new Uint8Array(12));
        return { tag, iv, data: await crypto.subtle.encrypt({ name: "AES-GCM", iv }, key, plain) };
      },
      decrypt: ({ iv, data }) => crypto.subtle.decrypt({ name: "AES-GCM", iv }, key, data),
    };
  }

  /** Ask the browser, once, not to delete the rows when it needs space. It may refuse. */
  requestPersistence(): void {
    if (!this.#isPersistenceRequested) {
      this.#isPersistenceRequested = true;
      navigator.storage?.persist?.().catch(() => undefined);
    }
  }

  /**
   * Run a transaction, and return the result of `work` once it is complete. The database is closed afterwards:
   * if it stayed open, a newer version of the page could not change it. Throws `Failure`.
   */
  async transact<T>(mode: IDBTransactionMode, work: (store: IDBObjectStore) => T): Promise<T> {
    try {
      const database = await this.#open();
      try {
        const transaction = database.transaction(this.name, mode);
        const requests = work(transaction.objectStore(this.name));
        await new Promise<void>((resolve, reject) => {
          transaction.oncomplete = () => resolve();
          transaction.onabort = () => reject(transaction.error);
        });
        return requests;
      } finally {
        database.close();
      }
    } catch (error) {
      const isFull = error instanceof DOMException && error.name === "QuotaExceededError";
      throw new Failure(isFull ? this.failures.full : this.failures.shut, { cause: error });
    }
  }

  #open(): Promise<IDBDatabase> {
    return new Promise((resolve, reject) => {
      const request = indexedDB.open(`edgetrain-${this.name}`, 1);
      request.onupgradeneeded = () => {
        request.result.createObjectStore(this.name, { keyPath: "id", autoIncrement: true });
      };
      request.onsuccess = () => resolve(request.result);
      request.onerror = () => reject(request.error);
    });
  }
}
