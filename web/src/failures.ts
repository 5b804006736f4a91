/**
 * All failures that users may see, and their messages.
 * No other file has such messages, and no code depends on their text.
 */

export type FailureKind =
  | "camera-none"
  | "camera-denied"
  | "camera-in-use"
  | "camera-failed"
  | "camera-lost"
  | "microphone-none"
  | "microphone-denied"
  | "microphone-in-use"
  | "microphone-failed"
  | "microphone-lost"
  | "motion-none"
  | "motion-denied"
  | "insecure"
  | "offline"
  | "unreachable"
  | "slow"
  | "file-too-large"
  | "not-an-image"
  | "image-too-large"
  | "not-signed-in"
  | "session-over"
  | "sign-in-refused"
  | "sign-in-mixed-up"
  | "passwords-differ"
  | "password-not-confirmed"
  | "password-refused"
  | "password-attempts"
  | "not-allowed"
  | "not-a-contributor"
  | "not-a-reviewer"
  | "not-an-admin"
  | "not-an-operator"
  | "change-refused"
  | "worse-than-constant"
  | "worse-than-live"
  | "promotion-failed"
  | "changed-meanwhile"
  | "outcome-unknown"
  | "run-gone"
  | "run-refused"
  | "report-too-long"
  | "already-reviewed"
  | "feedback-gone"
  | "image-gone"
  | "work-shut"
  | "work-full"
  | "too-many"
  | "busy"
  | "refused"
  | "input-invalid"
  | "input-too-large"
  | "input-unknown"
  | "not-served"
  | "version-changed"
  | "version-replaced"
  | "self-test-failed"
  | "no-model"
  | "model-download"
  | "model-altered"
  | "model-declined"
  | "model-unknown"
  | "feature-missing"
  | "model-too-large"
  | "model-onnx"
  | "model-tokens"
  | "model-closed"
  | "no-wasm"
  | "runtime-failed"
  | "device-failed"
  | "no-drawings"
  | "drawings-unknown"
  | "not-drawings"
  | "record-failed"
  | "no-handwriting"
  | "no-guess"
  | "set-aside"
  | "too-many-browsers"
  | "update-late"
  | "update-refused"
  | "ticket-void"
  | "upload-failed"
  | "training-astray"
  | "training-failed"
  | "drawings-shut"
  | "drawings-full"
  | "config-missing"
  | "config-wrong"
  | "unexpected";

export interface Facts {
  readonly cause?: unknown;
  readonly status?: number;
  /** The API's name for the error. */
  readonly code?: string;
  /** Whole seconds to wait before a retry, from the service's response. */
  readonly seconds?: number;
  /** The service's error message, the name of a field, or a sign-in error's code. */
  readonly detail?: string;
  /** The column of a table that the detail is about. */
  readonly column?: string;
}

export class Failure extends Error {
  override readonly name = "Failure";
  constructor(
    readonly kind: FailureKind,
    readonly facts: Facts = {},
  ) {
    super(kind, { cause: facts.cause });
  }
}

/** The button that is offered with a message. */
export type Remedy = "retry" | "sign-in" | "none";

export interface Message {
  readonly text: string;
  readonly remedy: Remedy;
}

const MESSAGES: Readonly<Record<FailureKind, (facts: Facts) => Message>> = {
  "camera-none": () => plain("No camera was found. Connect one, or choose an image instead."),
  "camera-denied": () =>
    plain(
      "This page may not use the camera. Allow it in the browser's settings for this site, or choose an image instead.",
    ),
  "camera-in-use": () =>
    retry(
      "The camera is in use. Close the other program or tab that uses it and try again, or choose an image instead.",
    ),
  "camera-failed": () => retry("The camera did not start. Try again, or choose an image instead."),
  "camera-lost": () => retry("The camera was disconnected. Connect it again, or choose an image instead."),
  "microphone-none": () => plain("No microphone was found. Connect one, or choose a sound file instead."),
  "microphone-denied": () =>
    plain(
      "This page may not use the microphone. Allow it in the browser's settings for this site, or choose a sound file instead.",
    ),
  "microphone-in-use": () =>
    plain("The microphone is in use. Close the other program or tab that uses it, or choose a sound file instead."),
  "microphone-failed": () => plain("The microphone did not start. Try again, or choose a sound file instead."),
  "microphone-lost": () => plain("The microphone was disconnected. Connect it again, or choose a sound file instead."),
  "motion-none": ({ detail }) =>
    plain(
      `This device reports no readings${detail ? ` (${detail})` : ""}. Use a phone that has these sensors and allows them for this site, or choose a log instead.`,
    ),
  "motion-denied": () =>
    plain(
      "This page may not use the motion sensors. Allow them in the browser's settings for this site (on iOS, restart the browser to be asked again), or choose a log instead.",
    ),
  insecure: () =>
    plain(
      "The browser allows camera, microphone, sensors, sign-in and models only on a secure page. Open this one by https:// (or on localhost).",
    ),
  offline: () => retry("You are offline. Connect to the internet and try again."),
  unreachable: () => retry("The service cannot be reached. Check the connection and try again."),
  slow: () => retry("The service did not respond in time. Try again in a moment."),
  "file-too-large": ({ detail }) =>
    plain(`This file is too large${detail ? ` (${detail})` : ""}. Choose one below 80 MB.`),
  "not-an-image": () => plain("This file is not an image that the browser can read. Choose a JPEG or PNG."),
  "image-too-large": () => plain("This image is too large, even scaled down. Choose a smaller one."),
  "not-signed-in": () => signIn("You are not signed in. Sign in to continue."),
  "session-over": () => signIn("Your session has expired. Sign in again, then repeat the last step."),
  "sign-in-refused": ({ detail }) => signIn(`Sign-in was refused${detail ? ` (${detail})` : ""}. Try again.`),
  "sign-in-mixed-up": () => signIn("This sign-in was not started on this page, or has expired. Sign in again."),
  "passwords-differ": () => plain("The two new passwords are not the same. Type them again."),
  "password-not-confirmed": () =>
    plain(
      "The current password is wrong, or you signed in more than five minutes ago. Correct it, or cancel and begin again.",
    ),
  "password-refused": ({ detail }) =>
    plain(`The new password was refused${detail ? `: ${sentence(detail)}` : "."} Choose another one.`),
  "password-attempts": () => plain("There were too many attempts to change this password. Try again in an hour."),
  "not-allowed": () =>
    plain("Your account may not do this. Ask whoever runs this service for the permission edgetrain/detect."),
  "not-a-contributor": () =>
    plain("Your account may not do this. Ask whoever runs this service for the permission edgetrain/contribute."),
  "not-a-reviewer": () =>
    plain("Only reviewers may do this. Whoever runs this service can make you one; then sign out and in again."),
  "not-an-admin": () =>
    plain("Only administrators may do this. Whoever runs this service can make you one; then sign out and in again."),
  "not-an-operator": () =>
    plain("Only operators may do this. Whoever runs this service can make you one; then sign out and in again."),
  "change-refused": ({ detail }) =>
    plain(detail ? `The service refused this: ${sentence(detail)}` : "The service refused this."),
  "worse-than-constant": ({ detail }) =>
    plain(`This version is worse than a constant answer${detail ? `: ${sentence(detail)}` : "."}`),
  "worse-than-live": ({ detail }) =>
    plain(`This version is worse than the one in use${detail ? `: ${sentence(detail)}` : "."}`),
  "promotion-failed": ({ detail }) => plain(`The promotion failed${detail ? `: ${sentence(detail)}` : "."}`),
  "changed-meanwhile": ({ detail }) =>
    plain(
      `This was not done, because ${sentence(detail ?? "its subject has changed meanwhile")} The page now shows the present state.`,
    ),
  "outcome-unknown": () => plain("This was interrupted, and may have been done. The page now shows the present state."),
  "run-gone": () => plain("There is no such run. Choose one from the list of runs."),
  "run-refused": ({ detail }) =>
    plain(detail ? `The service refuses this run: ${sentence(detail)}` : "The service refuses this run."),
  "report-too-long": () =>
    plain("The report of this run takes too long here. Write it with the command edgetrain report."),
  "already-reviewed": () =>
    plain(
      "An image that you reviewed had already been decided, in another tab or by another reviewer. That decision stands.",
    ),
  "feedback-gone": () => plain("An image that you reviewed has been deleted, so your review of it is not used."),
  "image-gone": () => retry("The image of this correction cannot be read. Try the next one."),
  "work-shut": () =>
    plain(
      "This browser does not store data for this page, so a reload would lose your boxes. You can still send them.",
    ),
  "work-full": () =>
    plain("There is no room left on this device, so a reload would lose your changes. You can still send them."),
  "too-many": (facts) => retry(`Too many requests at once. ${wait(facts)}`),
  busy: (facts) => retry(`The service is busy. ${wait(facts)}`),
  refused: ({ detail }) =>
    plain(detail ? `The service refused the image: ${sentence(detail)}` : "The service refused the image."),
  "input-invalid": ({ detail }) =>
    plain(detail ? `The model cannot read this: ${sentence(detail)}` : "The model cannot read this."),
  "input-too-large": ({ detail }) =>
    plain(detail ? `This is too much for the service: ${sentence(detail)}` : "This is too much for the service."),
  "input-unknown": ({ detail }) =>
    plain(
      `This page does not have the model's kind of input${detail ? ` (${detail})` : ""}. Reload it to get its newest version, or use the command edgetrain predict.`,
    ),
  "not-served": () =>
    plain("This task has no live version. Choose another one, or ask an operator to promote a version."),
  "version-changed": () => retry("Another version went live while the file was being answered. Try again."),
  "version-replaced": () => plain("Another version has gone live. Start again to use it."),
  "self-test-failed": () =>
    plain("On this device the model fails its test input, so it is not used here. The service can still answer."),
  "no-model": () =>
    plain("This model is not registered yet. After a new deployment, its operator registers it with: edgetrain setup"),
  "model-download": () =>
    retry("The model could not be downloaded to this device. Check the connection and try again."),
  "model-altered": () =>
    retry("The downloaded model is not the published one (its SHA-256 differs), so it was deleted. Try again."),
  "model-declined": () => retry("The model was not downloaded. Try again, or switch off On this device."),
  "model-unknown": () =>
    plain("This page does not understand the published model. Reload the page: it may be older than the model."),
  "feature-missing": () =>
    plain("This round requires a feature that this page lacks. Reload the page to get its newest version."),
  "model-too-large": () => plain("This model needs more memory than this device has. The service can still answer."),
  "model-closed": () => plain("An operator has not opened this version for download. The service can still answer."),
  "model-onnx": () => plain("This model is an ONNX file, which this page cannot run. The service can still answer."),
  "model-tokens": () => plain("This model needs a tokenizer, which this page lacks. The service can still answer."),
  "no-wasm": () =>
    plain("This browser cannot run models: it lacks WebAssembly with SIMD. The service can still answer."),
  "runtime-failed": () =>
    retry("The program that runs models did not start on this device. Check the connection and try again."),
  "device-failed": () =>
    retry("The model stopped working on this device. Try again, or switch it off: the service does not need it."),
  "no-drawings": () => plain("There are no drawings yet. Draw and save some first."),
  "drawings-unknown": () => plain("None of your drawings shows a character that this model knows. Draw and save some."),
  "not-drawings": ({ detail }) =>
    plain(
      `This file has no drawings that the page can read${detail ? ` (${detail})` : ""}. Choose one that it has saved.`,
    ),
  "record-failed": () =>
    retry(
      "This browser cannot keep the record of what it sends, and sends no update without it. Make room on this device, or allow the page to store data.",
    ),
  "no-handwriting": () => plain("This service has no model for handwriting yet. Whoever runs it can add one."),
  "no-guess": () => plain("This model cannot guess in this browser. You can still draw, and take part in a round."),
  "set-aside": () =>
    plain(
      "This browser is suspended, because too many of its updates in a row were refused. Whoever runs this service can lift the suspension.",
    ),
  "too-many-browsers": () =>
    plain(
      "Too many new browsers have joined with your account today. Use one that has joined before, or try again tomorrow.",
    ),
  "update-late": () => plain("The round ended before this browser was ready, so no update was sent."),
  "update-refused": ({ detail }) =>
    plain(detail ? `The service refused the update: ${sentence(detail)}` : "The service refused the update."),
  "ticket-void": () =>
    plain("This browser's place in the round was already used, or has expired. It waits for the next round."),
  "upload-failed": () => retry("The update could not be sent. Check the connection and try again."),
  "training-astray": () =>
    plain(
      "Training with these drawings failed to converge, so no update was sent. Check that each drawing has the correct label.",
    ),
  "training-failed": () =>
    retry("Training stopped on this device. Try again, or close other programs that need much memory."),
  "drawings-shut": () =>
    plain(
      "This browser does not store data for this page, so drawings would be lost. Leave the private window, or allow the page to store data.",
    ),
  "drawings-full": () => plain("There is no room left for drawings on this device. Delete some, or make room."),
  "config-missing": ({ status }) =>
    plain(
      `This page is not set up: config.json is missing (${status ?? "no answer"}). Publish it with: edgetrain web publish`,
    ),
  "config-wrong": ({ detail }) =>
    plain(
      `This page is not set up: config.json is wrong (${detail ?? "not JSON"}). Publish it with: edgetrain web publish`,
    ),
  unexpected: ({ status }) =>
    retry(`Something unexpected went wrong${status ? ` (status ${status})` : ""}. Try again.`),
};

export function messageFor(failure: Failure): Message {
  return MESSAGES[failure.kind](failure.facts);
}

/** Convert anything that was thrown into a `Failure`. */
export function failureOf(thrown: unknown): Failure {
  return thrown instanceof Failure ? thrown : new Failure("unexpected", { cause: thrown });
}

/**
 * Return the failure for input that a model cannot read.
 * `detail` says where it is and what is expected, as the API does.
 */
export function inputFailure(detail: string, column?: string): Failure {
  return new Failure("input-invalid", column === undefined ? { detail } : { detail, column });
}

/** Convert an error of `fetch`: no network, or a timeout. */
export function networkFailure(thrown: unknown, online: boolean): Failure {
  if (thrown instanceof DOMException && thrown.name === "TimeoutError") {
    return new Failure("slow", { cause: thrown });
  }
  return new Failure(online ? "unreachable" : "offline", { cause: thrown });
}

const MEDIA_CAUSES: Readonly<Record<string, "none" | "denied" | "in-use">> = {
  NotFoundError: "none",
  OverconstrainedError: "none",
  NotAllowedError: "denied",
  SecurityError: "denied",
  NotReadableError: "in-use",
  AbortError: "in-use",
};

/** Convert an error of `getUserMedia`. */
export function mediaFailure(device: "camera" | "microphone", thrown: unknown): Failure {
  const name = thrown instanceof Error || thrown instanceof DOMException ? thrown.name : "";
  return new Failure(`${device}-${MEDIA_CAUSES[name] ?? "failed"}`, { cause: thrown });
}

const STATUS_KINDS: Readonly<Record<number, FailureKind>> = {
  400: "refused",
  401: "session-over",
  403: "not-allowed",
  404: "no-model",
  413: "image-too-large",
  415: "refused",
  422: "refused",
  429: "too-many",
  502: "busy",
  503: "busy",
  504: "slow",
};

/** Failure kinds for the error codes and status codes of a route. */
export type Kinds = Readonly<Record<string | number, FailureKind>>;

/** Convert an error response of the API. `kinds` takes precedence over the usual meaning of a status code.
 *
 * `body` is `{"error": {"code", "message"}}`, API Gateway's `{"message"}`, or anything else.
 */
export function replyFailure(status: number, headers: Headers, body: unknown, kinds: Kinds = {}): Failure {
  const seconds = retryAfter(headers.get("retry-after"));
  const detail = messageOf(body);
  const code = codeOf(body);
  return new Failure(kinds[code] ?? kinds[status] ?? STATUS_KINDS[status] ?? "unexpected", {
    status,
    ...(code === "" ? {} : { code }),
    ...(seconds === undefined ? {} : { seconds }),
    ...(detail === undefined ? {} : { detail }),
  });
}

function codeOf(body: unknown): string {
  const code = (body as { error?: { code?: unknown } } | null | undefined)?.error?.code;
  return typeof code === "string" ? code : "";
}

function messageOf(body: unknown): string | undefined {
  const outer = body as { error?: { message?: unknown }; message?: unknown } | null | undefined;
  const message = outer?.error?.message ?? outer?.message;
  return typeof message === "string" && message !== "" ? message : undefined;
}

function retryAfter(value: string | null): number | undefined {
  return value !== null && /^\d{1,5}$/.test(value) ? Number(value) : undefined;
}

function wait({ seconds }: Facts): string {
  if (seconds === undefined || seconds < 1) {
    return "Try again in a moment.";
  }
  return seconds === 1 ? "Try again in a second." : `Try again in ${seconds} seconds.`;
}

function sentence(text: string): string {
  return /[.!?]$/.test(text) ? text : `${text}.`;
}

function plain(text: string): Message {
  return { text, remedy: "none" };
}

function retry(text: string): Message {
  return { text, remedy: "retry" };
}

function signIn(text: string): Message {
  return { text, remedy: "sign-in" };
}
