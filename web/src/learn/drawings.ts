/** Stores the user's drawings in this browser's IndexedDB, and nowhere else. */

import { Failure } from "../failures";
import type { Drawing } from "./drawing";

const DATABASE = "edgetrain-drawings";
const STORE = "drawings";

/** Return all drawings, oldest first. Throws `Failure`, like the other functions. */
export function allDrawings(): Promise<Drawing[]> {
  return transact("readonly", (store) => store.getAll());
}

/** True once persistent storage was requested. Without it, the browser may delete the drawings when it needs space. */
let persistenceRequested = false;

export async function addDrawing(letter: string, pixels: Uint8Array): Promise<Drawing> {
  if (!persistenceRequested) {
    persistenceRequested = true;
    navigator.storage?.persist?.().catch(() => undefined);
  }
  const id = await transact("readwrite", (store) => store.add({ letter, pixels }));
  return { id: Number(id), letter, pixels };
}

export async function deleteDrawing(id: number): Promise<void> {
  await transact("readwrite", (store) => store.delete(id));
}

export async function deleteAllDrawings(): Promise<void> {
  await transact("readwrite", (store) => store.clear());
}

/**
 * Run a transaction. The database is closed afterwards:
 * if it stayed open, a newer version of the page could not change it.
 */
async function transact<T>(mode: IDBTransactionMode, work: (store: IDBObjectStore) => IDBRequest<T>): Promise<T> {
  try {
    const database = await open();
    try {
      const transaction = database.transaction(STORE, mode);
      const request = work(transaction.objectStore(STORE));
      await new Promise<void>((resolve, reject) => {
        transaction.oncomplete = () => resolve();
        transaction.onabort = () => reject(transaction.error);
      });
      return request.result;
    } finally {
      database.close();
    }
  } catch (error) {
    const full = error instanceof DOMException && error.name === "QuotaExceededError";
    throw new Failure(full ? "drawings-full" : "drawings-shut", { cause: error });
  }
}

function open(): Promise<IDBDatabase> {
  return new Promise((resolve, reject) => {
    const request = indexedDB.open(DATABASE, 1);
    request.onupgradeneeded = () => {
      request.result.createObjectStore(STORE, { keyPath: "id", autoIncrement: true });
    };
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}
