/** The page's side of working offline. It shares no module with the service worker, which cannot import any. */

/** The cache of files that are loaded on demand. `shell.ts` reads it, and carries it over to the next build. */
export const KEPT_FILES = "edgetrain-kept";
/** A network that gives no answer within this time counts as missing. */
const SILENCE_MILLISECONDS = 3_000;

/**
 * Store files of the app that were loaded on demand. Returns whether the app now opens with them offline.
 * It never returns in a browser that refuses the service worker.
 */
export async function keepFiles(urls: readonly string[]): Promise<boolean> {
  if (!("serviceWorker" in navigator)) {
    return false;
  }
  await navigator.serviceWorker.ready;
  // Without this, a browser that is short of space may delete the app. It is free to refuse.
  void navigator.storage?.persist?.();
  try {
    const cache = await caches.open(KEPT_FILES);
    await Promise.all(urls.map(async (url) => (await cache.match(url)) ?? cache.add(url)));
    return true;
  } catch (error) {
    // The device is full, or the network has gone. The next start of the model tries again.
    if (error instanceof DOMException || error instanceof TypeError) {
      return false;
    }
    throw error;
  }
}

/** Return whether the app's server answers. `navigator.onLine` is also true in a network that leads nowhere. */
export async function isReachable(): Promise<boolean> {
  // The service worker answers only GET.
  const request: RequestInit = { method: "HEAD", cache: "no-store", signal: AbortSignal.timeout(SILENCE_MILLISECONDS) };
  return (
    navigator.onLine &&
    fetch("config.json", request).then(
      () => true,
      () => false,
    )
  );
}
