/** The ids of changes that have had no answer yet. A repeat with the same id takes effect only once. */

import { failureOf } from "../failures";

const TOO_MANY_REQUESTS = 429;

export class ChangeKeys {
  readonly #byChange = new Map<string, string>();

  /** Call `send` with the id of this `change`: a new one, unless the last attempt with the same values was lost. */
  async use<T>(change: string, send: (key: string) => Promise<T>): Promise<T> {
    const key = this.#byChange.get(change) ?? crypto.randomUUID();
    this.#byChange.set(change, key);
    try {
      const answer = await send(key);
      this.#byChange.delete(change);
      return answer;
    } catch (error) {
      // The service would only repeat its refusal, although the cause may be gone by the next attempt.
      const { status = 0 } = failureOf(error).facts;
      if (status >= 400 && status < 500 && status !== TOO_MANY_REQUESTS) {
        this.#byChange.delete(change);
      }
      throw error;
    }
  }

  forget(): void {
    this.#byChange.clear();
  }
}

/** Those of one dialog, or of one press of a button. The same values may mean another change later. */
export const DIALOG_KEYS = new ChangeKeys();
/** Those that last until the user leaves the screen, because its form can open a dialog again. */
export const FORM_KEYS = new ChangeKeys();
