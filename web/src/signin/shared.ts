/**
 * What all tabs of a browser share about the session, in local storage.
 *
 * An *epoch* lasts until somebody signs out, or another person signs in. A page belongs to the epoch in which it was
 * loaded. So a tab learns of a sign-out by one comparison, however long it was frozen.
 *
 * Each refresh token has an entry of its own, so that tabs cannot overwrite each other's, and any tab can revoke all.
 */

import type { Person } from "./cognito";
import { randomText } from "./pkce";

const PREFIX = "edgetrain.";
const EPOCH = "edgetrain.epoch";
const REFRESH = "edgetrain.refresh.";
const STAYING = "edgetrain.staying";
/** Storage key of this browser's id. It outlasts a sign-out, or that would lift a suspension and the daily limit. */
export const BROWSER = "edgetrain.browser";
/** For this time after a password was typed, a new tab can join the session without it. */
const JOIN_MILLISECONDS = 3_600_000;
/** After this time a token has long expired, and its entry is removed even if nobody has signed out. */
const KEPT_MILLISECONDS = 7 * 24 * 3_600_000;

interface Epoch {
  readonly id: string;
  /** Digest of the id of the person who has signed in; null after a sign-out. */
  readonly person: string | null;
}

interface Entry {
  readonly epoch: string;
  /** Until when new tabs may use the token, in milliseconds since 1970. */
  readonly until: number;
}

export class Shared {
  constructor(
    private readonly storage: Storage,
    private readonly now: () => number,
  ) {}

  get epoch(): Epoch {
    return stored<Epoch>(this.storage, EPOCH) ?? { id: "", person: null };
  }

  /** Begin an epoch, and delete the earlier person's choices. */
  begin(person: string | null): void {
    clearExcept(this.storage, [EPOCH, REFRESH, BROWSER]);
    this.storage.setItem(EPOCH, JSON.stringify({ id: randomText(), person }));
  }

  /** The person for whom a new tab opens without a network. They have no groups, because only the service knows those. */
  get staying(): Person | null {
    const entry = stored<Person & { epoch: string }>(this.storage, STAYING);
    return entry?.epoch === this.epoch.id ? { id: entry.id, name: entry.name, groups: [] } : null;
  }

  /** Let a person stay for the rest of an epoch; with null, nobody. */
  stay(person: Person | null, epoch: string): void {
    if (person === null) {
      this.storage.removeItem(STAYING);
    } else {
      this.storage.setItem(STAYING, JSON.stringify({ id: person.id, name: person.name, epoch }));
    }
  }

  /** Note a refresh token that was issued in an epoch. */
  add(token: string, epoch: string): void {
    this.#write(token, { epoch, until: this.now() + JOIN_MILLISECONDS });
  }

  /** Let no further tab use a token. It is still revoked when its epoch ends. */
  close(token: string, epoch: string): void {
    this.#write(token, { epoch, until: this.now() });
  }

  remove(token: string): void {
    this.storage.removeItem(REFRESH + token);
  }

  /** Return a token with which a new tab may join the session. */
  findJoinable(): string | undefined {
    const { id } = this.epoch;
    return this.#list(({ epoch, until }) => epoch === id && until > this.now())[0];
  }

  /** List the tokens that have to be revoked. */
  listEnded(): readonly string[] {
    const { id } = this.epoch;
    return this.#list(({ epoch, until }) => epoch !== id || until + KEPT_MILLISECONDS < this.now());
  }

  #write(token: string, entry: Entry): void {
    this.storage.setItem(REFRESH + token, JSON.stringify(entry));
  }

  #list(isWanted: (entry: Entry) => boolean): readonly string[] {
    const keys = listKeys(this.storage).filter((key) => {
      const entry = key.startsWith(REFRESH) ? stored<Entry>(this.storage, key) : null;
      return entry !== null && isWanted(entry);
    });
    return keys.map((key) => key.slice(REFRESH.length));
  }
}

/** Delete the app's entries, except those whose keys begin with one of `kept`. */
export function clearExcept(storage: Storage, kept: readonly string[]): void {
  for (const key of listKeys(storage)) {
    if (key.startsWith(PREFIX) && !kept.some((start) => key.startsWith(start))) {
      storage.removeItem(key);
    }
  }
}

export function stored<T>(storage: Storage, key: string): T | null {
  const value = storage.getItem(key);
  return value === null ? null : (JSON.parse(value) as T);
}

function listKeys(storage: Storage): readonly string[] {
  return Array.from({ length: storage.length }, (_, index) => storage.key(index) ?? "");
}
