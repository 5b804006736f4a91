/**
 * The service worker, published as `sw.js` next to the page.
 * `vite.config.ts` inserts the build's id and its list of files.
 */

import { type Build, Shell } from "./shell";

/** Types of service workers. TypeScript's own library for workers cannot be combined with the one for pages. */
interface ExtendableEvent extends Event {
  waitUntil(work: Promise<unknown>): void;
}
interface FetchEvent extends Event {
  readonly request: Request;
  respondWith(reply: Promise<Response>): void;
}
interface ServiceWorkerScope {
  readonly registration: { readonly scope: string };
  readonly clients: { claim(): Promise<void> };
  skipWaiting(): Promise<void>;
  addEventListener(kind: "install" | "activate", work: (event: ExtendableEvent) => void): void;
  addEventListener(kind: "fetch", work: (event: FetchEvent) => void): void;
}
declare const __SHELL__: Build;

const scope = self as unknown as ServiceWorkerScope;
const shell = new Shell(__SHELL__, scope.registration.scope);

scope.addEventListener("install", (event) => event.waitUntil(shell.store().then(() => scope.skipWaiting())));
scope.addEventListener("activate", (event) => event.waitUntil(shell.deleteOthers().then(() => scope.clients.claim())));
scope.addEventListener("fetch", (event) => {
  const reply = shell.answer(event.request);
  if (reply !== null) {
    event.respondWith(reply);
  }
});
