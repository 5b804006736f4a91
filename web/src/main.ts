/** Starts the app: its settings, the user's session, and its places. */

import { Api } from "./api";
import { type Config, readConfig } from "./config";
import type { Context } from "./console/screen";
import { Detectors } from "./detectors";
import { failureOf, networkFailure } from "./failures";
import { Learn } from "./learn/learn";
import { linkTo, type PlaceName } from "./links";
import { block, button } from "./page/elements";
import { Notice } from "./page/notice";
import { type Place, Places } from "./places";
import { Review } from "./review";
import { See } from "./see";
import { rightsOf } from "./signin/rights";
import { Session } from "./signin/session";

/** Storage key of the place that was shown before sign-in. */
const PLACE = "edgetrain.place";
const HOME_TITLE = "Federated training";

async function start(): Promise<void> {
  let session: Session | null = null;
  const attempt = (action: (session: Session) => Promise<void>) => () => {
    if (session !== null) {
      action(session).catch((error: unknown) => notice.show(failureOf(error)));
    }
  };
  const signIn = attempt((now) => {
    sessionStorage.setItem(PLACE, location.hash);
    return now.signIn();
  });
  const notice = new Notice(signIn);
  button("sign-in").addEventListener("click", signIn);
  button("sign-out").addEventListener(
    "click",
    attempt((now) => now.signOut()),
  );

  try {
    const config = await readConfig();
    session = new Session(config.signIn, {
      storage: sessionStorage,
      fetching: (...request) => fetch(...request),
      now: () => Date.now(),
      online: () => navigator.onLine,
      go: (url) => location.assign(url),
      home: new URL(".", location.href).href,
    });
    await finishSignIn(session, notice);
    const signedIn = session.signedIn;
    block("welcome").hidden = signedIn;
    block("how-it-works").hidden = signedIn;
    block("for-visitors").hidden = signedIn;
    button("sign-out").hidden = !signedIn;
    const api = new Api(config.apiUrl, session);
    const learn = new Learn(api, notice, signedIn);
    const context = { api, notice, rights: rightsOf(session.groups) };
    const places: Place[] = [
      signedIn ? consolePlace("home", "Tasks", context, "home-state") : { name: "home", title: HOME_TITLE },
      { name: "learn", title: "Teach a model your handwriting", entered: () => learn.enter() },
      ...(signedIn ? placesFor(config, context) : []),
    ];
    new Places(places, linkTo(signedIn && !context.rights.operates ? "detection" : "overview"));
  } catch (error) {
    notice.show(failureOf(error), () => location.reload());
  }
}

/** Return the places that a signed-in user may use. */
function placesFor({ tasks }: Config, context: Context): readonly Place[] {
  const { api, notice, rights } = context;
  const detectors = new Detectors(tasks, api, localStorage);
  let see: See | undefined;
  const places: Place[] = [
    consolePlace("watch", "Runs", context),
    consolePlace("task", "Task", context),
    consolePlace("predict", "Try a model", context),
    {
      name: "see",
      title: "Detect objects in an image",
      entered: () => {
        see ??= new See(detectors, api, notice);
        see.enter();
      },
      left: () => see?.leave(),
    },
  ];
  if (rights.operates) {
    places.push(consolePlace("devices", "Devices", context), consolePlace("sites", "Sites", context));
    places.push(consolePlace("changes", "Changes", context));
  }
  if (rights.reviews) {
    const review = new Review(detectors, api, notice);
    places.push({ name: "review", title: "Review corrected images", entered: () => void review.open() });
  }
  return places;
}

/**
 * Return a place of the console, whose code is loaded when it is first needed.
 * Its view fills the element with the id `root`.
 */
function consolePlace(name: PlaceName, title: string, context: Context, root = `at-${name}`): Place {
  let visit = new AbortController();
  return {
    name,
    title,
    entered: (link) => {
      visit = new AbortController();
      const { signal } = visit;
      import("./console/console").then(
        ({ open }) => (signal.aborted ? undefined : open(link, block(root), context, signal)),
        // Browsers remember an import that has failed, so only a reload tries again.
        (error: unknown) => context.notice.show(networkFailure(error, navigator.onLine), () => location.reload()),
      );
    },
    left: () => {
      visit.abort();
      context.notice.clear();
      block(root).replaceChildren();
    },
  };
}

/** Complete a sign-in if the URL has a code or an error from the sign-in page, and remove both from the URL. */
async function finishSignIn(session: Session, notice: Notice): Promise<void> {
  const query = new URLSearchParams(location.search);
  if (location.search.length > 1) {
    history.replaceState(null, "", location.pathname + (sessionStorage.getItem(PLACE) ?? ""));
  }
  try {
    await session.finishSignIn(query);
  } catch (error) {
    notice.show(failureOf(error));
  }
}

/**
 * Register the service worker, so that the app opens without a network from the second visit on.
 * Browsers may refuse it.
 */
function registerServiceWorker(): void {
  if (import.meta.env.PROD && "serviceWorker" in navigator) {
    navigator.serviceWorker.register("sw.js").catch(() => undefined);
  }
}

void start().then(registerServiceWorker);
