/** Starts the app: its settings, the user's session, and its places. */

import { Api } from "./api";
import { type Config, readConfig } from "./config";
import type { Context } from "./console/screen";
import { Outbox } from "./correction/outbox";
import { showOutbox } from "./correction/outbox_view";
import { Detectors } from "./detectors";
import { LiveModels } from "./device/live_models";
import { LocalDetector } from "./device/local_detector";
import { deleteModels } from "./device/store";
import { Failure, failureOf, networkFailure } from "./failures";
import { Learn } from "./learn/learn";
import { linkTo, type PlaceName } from "./links";
import { isReachable } from "./offline/keeping";
import { block, button } from "./page/elements";
import { Notice } from "./page/notice";
import { type Place, Places } from "./places";
import { Review } from "./review";
import { See } from "./see";
import { showAccount } from "./signin/account";
import { Ending } from "./signin/ending";
import { rightsOf } from "./signin/rights";
import { Session } from "./signin/session";

/** Storage key of the place that was shown before sign-in. With this beginning, it outlasts the change of person. */
const PLACE = "edgetrain.sign-in.place";
/** Storage key of the epoch in which the stored models were downloaded. */
const MODELS_EPOCH = "edgetrain.models-epoch";
const HOME_TITLE = "Federated training";
const HOME = new URL(".", location.href).href;

async function start(): Promise<void> {
  let session: Session | null = null;
  const signIn = () => {
    rememberPlace();
    session?.signIn().then(
      (hasJoined) => hasJoined && location.reload(),
      (error: unknown) => notice.show(failureOf(error), signIn),
    );
  };
  const notice = new Notice(signIn);
  button("sign-in").addEventListener("click", signIn);

  try {
    const config = await readConfig();
    session = new Session(config.signIn, {
      storage: sessionStorage,
      sharedStorage: localStorage,
      fetching: (...request) => fetch(...request),
      now: () => Date.now(),
      online: () => navigator.onLine,
      isReachable,
      go: (url, replace) => (replace ? location.replace(url) : location.assign(url)),
      home: HOME,
    });
    if (!(await continueSignIn(session, notice))) {
      await deleteModelsOfOthers(session);
      await session.resumeOffline();
      showApp(config, session, notice);
    }
  } catch (error) {
    notice.show(failureOf(error), () => location.reload());
  }
}

function showApp(config: Config, session: Session, notice: Notice): void {
  const { person } = session;
  const signedIn = person !== null;
  for (const id of ["welcome", "how-it-works", "for-visitors", "visitor-hint"]) {
    block(id).hidden = signedIn;
  }
  const ending = new Ending(session, HOME);
  showAccount(session, ending, notice, rememberPlace);
  const api = new Api(config.apiUrl, session);
  const learn = new Learn(api, notice, signedIn ? { person: person.id } : { visitor: session.epoch });
  const context = { api, notice, rights: rightsOf(person?.groups ?? []) };
  const open: Place[] = [
    signedIn ? consolePlace("home", "Tasks", context, "home-state") : { name: "home", title: HOME_TITLE },
    { name: "learn", title: "Teach a model your handwriting", entered: () => learn.enter() },
    ...(signedIn ? placesFor(config, session, context, person.id) : []),
  ];
  // A message belongs to the place that has shown it. This listener comes first, so that the next place's stays.
  addEventListener("hashchange", () => notice.clear());
  if (!signedIn) {
    // Nobody can sign in without a network, but the person who stays can go on detecting.
    addEventListener("offline", () => void session.resumeOffline().then(() => session.person && location.reload()));
  }
  const landing = linkTo(signedIn && !context.rights.operates ? "detection" : "overview");
  const places = new Places(open, landing, (place) => {
    // Whoever is signed out gets the sign-in, and then the place.
    if (signedIn) {
      notice.show(new Failure(place === "review" ? "not-a-reviewer" : "not-an-operator"));
    }
  });
  ending.stop = () => {
    learn.leave();
    places.close();
  };
  ending.check();
}

/** Return the places that a signed-in user may use. */
function placesFor({ tasks }: Config, session: Session, context: Context, person: string): readonly Place[] {
  const { api, notice, rights } = context;
  const detectors = new Detectors(tasks, api, session.choices);
  const local = new LocalDetector(new LiveModels(api), session);
  const outbox = new Outbox(api, person);
  showOutbox(outbox, notice);
  let see: See | undefined;
  const places: Place[] = [
    consolePlace("watch", "Runs", context),
    consolePlace("task", "Task", context),
    consolePlace("predict", "Try a model", context),
    {
      name: "see",
      title: "Detect objects in an image",
      entered: () => {
        see ??= new See(detectors, local, api, outbox, notice);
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
    const review = new Review(detectors, api, outbox, notice);
    places.push({ name: "review", title: "Review corrected images", entered: () => review.open() });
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
      block(root).replaceChildren();
    },
  };
}

/** Delete the models of earlier sessions, whose tabs may have been closed before they could. */
async function deleteModelsOfOthers({ epoch }: Session): Promise<void> {
  if (localStorage.getItem(MODELS_EPOCH) !== epoch) {
    await deleteModels();
    localStorage.setItem(MODELS_EPOCH, epoch);
  }
}

function rememberPlace(): void {
  sessionStorage.setItem(PLACE, location.hash);
}

/** Take the next step of a sign-in, and remove its code from the URL. Returns true if the browser is leaving. */
async function continueSignIn(session: Session, notice: Notice): Promise<boolean> {
  const query = new URLSearchParams(location.search);
  history.replaceState(null, "", location.pathname + location.hash);
  const [navigation] = performance.getEntriesByType("navigation") as PerformanceNavigationTiming[];
  const hasArrived = navigation?.type !== "reload" && navigation?.type !== "back_forward";
  try {
    if (await session.continueSignIn(query, hasArrived)) {
      return true;
    }
  } catch (error) {
    notice.show(failureOf(error));
  }
  history.replaceState(null, "", location.pathname + (location.hash || (sessionStorage.getItem(PLACE) ?? "")));
  sessionStorage.removeItem(PLACE);
  return false;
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
