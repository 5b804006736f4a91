/** Stores the app's files for the service worker, and answers requests for them. */

/** Prefix of the caches' names. Each build has its own cache. */
const CACHES = "edgetrain-page-";
/** Files that `vite build` names by their content. A stored one always equals the one on the server. */
const HASHED = /\/assets\/[^/]+$/;
/** The cache in which the page keeps files that it has loaded on demand (`keeping.ts`). */
const KEPT_FILES = "edgetrain-kept";
/** A network that gives no answer within this time counts as missing. */
const SILENCE_MILLISECONDS = 3_000;

/** A build's id and its files, as URLs relative to the page's folder. */
export interface Build {
  readonly id: string;
  readonly files: readonly string[];
  readonly onDemand: readonly string[];
}

export class Shell {
  readonly #cache: string;
  readonly #files: ReadonlySet<string>;
  readonly #onDemand: ReadonlySet<string>;

  /** `base` is the page's folder. */
  constructor({ id, files, onDemand }: Build, base: string) {
    const absolute = (names: readonly string[]) => new Set(names.map((name) => new URL(name, base).href));
    this.#cache = CACHES + id;
    this.#files = absolute(files);
    this.#onDemand = absolute(onDemand);
  }

  /**
   * Store all files, or fail if one fails, because files of different builds do not fit together. That includes the
   * successors of the files that the page has kept: without them, a new build would end its work offline.
   */
  async store(): Promise<void> {
    const kept = await caches.open(KEPT_FILES);
    const urls = (await kept.keys()).map(({ url }) => url);
    const names = new Set(urls.map(withoutHash));
    const successors = [...this.#onDemand].filter((url) => names.has(withoutHash(url)) && !urls.includes(url));
    await kept.addAll(successors.map((url) => new Request(url)));
    const cache = await caches.open(this.#cache);
    await cache.addAll([...this.#files].map((url) => new Request(url, { cache: "no-cache" })));
  }

  async deleteOthers(): Promise<void> {
    const names = await caches.keys();
    const others = names.filter((name) => name.startsWith(CACHES) && name !== this.#cache);
    await Promise.all(others.map((name) => caches.delete(name)));
    const kept = await caches.open(KEPT_FILES);
    const outdated = (await kept.keys()).filter(({ url }) => !this.#onDemand.has(url));
    await Promise.all(outdated.map((request) => kept.delete(request)));
  }

  /** Answer a request for a file of the app. Returns null for other requests (API, models, sign-in), which the browser
   * sends as usual.
   */
  answer(request: Request): Promise<Response> | null {
    const { origin, pathname } = new URL(request.url);
    const file = origin + pathname;
    if (request.method !== "GET" || !(this.#files.has(file) || this.#onDemand.has(file))) {
      return null;
    }
    return HASHED.test(pathname) ? this.#cacheFirst(file, request) : this.#networkFirst(file, request);
  }

  async #cacheFirst(file: string, request: Request): Promise<Response> {
    return (await this.#cached(file)) ?? fetch(request);
  }

  /** Prefer the network, so that a new build is used immediately. A weak one may neither answer nor fail. */
  async #networkFirst(file: string, request: Request): Promise<Response> {
    const cached = await this.#cached(file);
    if (cached === undefined) {
      return fetch(request);
    }
    const silence = new Promise<Response>((resolve) => setTimeout(resolve, SILENCE_MILLISECONDS, cached));
    return Promise.race([fetch(request).catch(() => cached), silence]);
  }

  async #cached(file: string): Promise<Response | undefined> {
    return (await caches.open(this.#files.has(file) ? this.#cache : KEPT_FILES)).match(file);
  }
}

/** Return what a file's URL has in common with its successors'. Vite appends a hash of eight characters. */
function withoutHash(url: string): string {
  return url.replace(/-[\w-]{8}(\.\w+)$/, "$1");
}
