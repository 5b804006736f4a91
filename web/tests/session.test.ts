/** Signing in, refreshing tokens and signing out, with a fake sign-in page. */

import { createHash } from "node:crypto";
import { beforeEach, expect, test } from "vitest";
import { Failure } from "../src/failures";
import { personOf } from "../src/signin/cognito";
import { challengeOf, randomText } from "../src/signin/pkce";
import { Session } from "../src/signin/session";

const HOME = "https://page.example/";
const CONFIG = {
  url: "https://sign-in.example",
  poolUrl: "https://pool.example/",
  clientId: "client",
  scopes: ["openid", "edgetrain/detect"],
};

function tokenOf(claims: object): string {
  return `e30.${Buffer.from(JSON.stringify(claims)).toString("base64url")}.c2ln`;
}
const ANN = { sub: "id-of-ann", username: "ann" };
const FIRST = tokenOf(ANN);
const BOBS = tokenOf({ sub: "id-of-bob", username: "bob" });

class MemoryStorage implements Storage {
  readonly #items = new Map<string, string>();
  get length() {
    return this.#items.size;
  }
  clear = () => this.#items.clear();
  getItem = (key: string) => this.#items.get(key) ?? null;
  key = (index: number) => [...this.#items.keys()][index] ?? null;
  removeItem = (key: string) => void this.#items.delete(key);
  setItem = (key: string, value: string) => void this.#items.set(key, value);
  dump = () => JSON.stringify([...this.#items]);
}

/** Answers `/oauth2/token`, and records the requests. */
class SignInPage {
  readonly requests: { path: string; form: URLSearchParams; init: RequestInit | undefined }[] = [];
  answer: () => Response = () => tokens({ access_token: FIRST, refresh_token: "refresh" });

  readonly fetch: typeof fetch = async (input, init) => {
    this.requests.push({ path: new URL(String(input)).pathname, form: init?.body as URLSearchParams, init });
    return this.answer();
  };
}

function tokens(fields: object): Response {
  return Response.json({ token_type: "Bearer", expires_in: 3600, ...fields });
}

let storage: MemoryStorage;
let sharedStorage: MemoryStorage;
let online: boolean;
let page: SignInPage;
let visited: URL[];
let clock: number;
let session: Session;

/** Load the page in a tab, which is given by its storage. */
function open(tab = storage): Session {
  return new Session(CONFIG, {
    storage: tab,
    sharedStorage,
    fetching: page.fetch,
    now: () => clock,
    online: () => online,
    isReachable: async () => online,
    go: (url) => void visited.push(new URL(url)),
    home: HOME,
  });
}

beforeEach(() => {
  storage = new MemoryStorage();
  sharedStorage = new MemoryStorage();
  online = true;
  page = new SignInPage();
  visited = [];
  clock = 1_000_000;
  session = open();
});

const parameters = () => visited.at(-1)?.searchParams ?? new URLSearchParams();
const form = () => Object.fromEntries(page.requests.at(-1)?.form ?? []);

const NO_QUERY = new URLSearchParams();
const revoked = () =>
  page.requests.filter(({ path }) => path === "/oauth2/revoke").map(({ form }) => form.get("token"));

/** Go as far as the form for the password. */
async function askForPassword(tab = storage, begin: (session: Session) => unknown = (one) => one.signIn()) {
  await begin(open(tab));
  await open(tab).continueSignIn(NO_QUERY, true);
}

/** Type the password, and return the page on which the sign-in ends. */
async function answer(tab: MemoryStorage, access: string, refresh: string): Promise<Session> {
  page.answer = () => tokens({ access_token: access, refresh_token: refresh });
  await open(tab).continueSignIn(new URLSearchParams({ code: "code", state: parameters().get("state") ?? "" }), true);
  return open(tab);
}

async function signedIn(tab = storage, access = FIRST, refresh = "refresh"): Promise<Session> {
  await askForPassword(tab);
  session = await answer(tab, access, refresh);
  return session;
}

const finish = (query: URLSearchParams) => session.continueSignIn(query, true);

async function failure(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => "none",
    (error: unknown) => (error instanceof Failure ? error.kind : String(error)),
  );
}

test("the challenge equals the example in RFC 7636, appendix B", async () => {
  const verifier = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk";
  expect(await challengeOf(verifier)).toBe("E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM");
});

test("each verifier is different, and has 43 characters that need no escapes", () => {
  const verifiers = Array.from({ length: 20 }, randomText);
  expect(new Set(verifiers).size).toBe(20);
  for (const text of verifiers) {
    expect(text).toMatch(/^[\w-]{43}$/);
  }
});

test("goes to the sign-in page with all parameters, and without the verifier", async () => {
  await askForPassword();
  expect(visited[1]?.origin + (visited[1]?.pathname ?? "")).toBe("https://sign-in.example/oauth2/authorize");
  expect(Object.fromEntries(parameters())).toMatchObject({
    response_type: "code",
    client_id: "client",
    redirect_uri: HOME,
    scope: "openid edgetrain/detect",
    code_challenge_method: "S256",
  });
  expect(visited[1]?.href).not.toContain(JSON.parse(storage.getItem("edgetrain.sign-in") ?? "{}").verifier);
});

test("redeems the code with the verifier of the challenge", async () => {
  await signedIn();
  expect(page.requests[0]?.path).toBe("/oauth2/token");
  expect(form()).toMatchObject({ grant_type: "authorization_code", code: "code", redirect_uri: HOME });
  const challenge = createHash("sha256")
    .update(form()["code_verifier"] ?? "")
    .digest("base64url");
  expect(challenge).toBe(visited[1]?.searchParams.get("code_challenge"));
  expect(session.person?.name).toBe("ann");
  expect(await session.accessToken()).toBe(FIRST);
});

test("ignores other queries in the page's URL", async () => {
  expect(await finish(new URLSearchParams("utm_source=x"))).toBe(false);
  expect(session.person).toBeNull();
});

test.each([
  ["another state", { code: "code", state: "other" }, "sign-in-mixed-up"],
  ["no state", { code: "code" }, "sign-in-mixed-up"],
  ["an error", { error: "access_denied", error_description: "Call 555 at once" }, "sign-in-refused"],
])("rejects a response with %s", async (_, query, kind) => {
  await askForPassword();
  const state = kind === "sign-in-refused" ? { state: parameters().get("state") ?? "" } : {};
  expect(await failure(finish(new URLSearchParams({ ...query, ...state })))).toBe(kind);
  expect(session.person).toBeNull();
  expect(page.requests).toHaveLength(0);
});

test("accepts a response only once", async () => {
  await signedIn();
  const again = finish(new URLSearchParams({ code: "code", state: visited[1]?.searchParams.get("state") ?? "" }));
  expect(await failure(again)).toBe("sign-in-mixed-up");
});

test("shows an error's code, but no other text from the URL", async () => {
  for (const [error, detail] of [
    ["access_denied", "access_denied"],
    ["Call 555 at once", undefined],
  ] as const) {
    await askForPassword();
    const query = new URLSearchParams({ error, error_description: "Call 555", state: parameters().get("state") ?? "" });
    const thrown = await finish(query).catch((caught: unknown) => caught);
    expect((thrown as Failure).facts.detail).toBe(detail);
  }
});

test("a reload keeps the session", async () => {
  await signedIn();
  expect(await open().accessToken()).toBe(FIRST);
});

test("without tokens, there is no session", async () => {
  expect(await failure(session.accessToken())).toBe("not-signed-in");
});

test("refreshes a token before it expires, once for simultaneous calls, and keeps the refresh token", async () => {
  await signedIn();
  clock += 3_545_000;
  page.answer = () => tokens({ access_token: "second" });
  expect(await Promise.all([session.accessToken(), session.accessToken()])).toEqual(["second", "second"]);
  expect(page.requests).toHaveLength(2);
  expect(form()).toEqual({ client_id: "client", grant_type: "refresh_token", refresh_token: "refresh" });
  clock += 3_600_000;
  page.answer = () => tokens({ access_token: "third" });
  expect(await session.accessToken()).toBe("third");
});

test("a rejected refresh ends the session, but a network error does not", async () => {
  await signedIn();
  clock += 4_000_000;
  page.answer = () => {
    throw new TypeError("no network");
  };
  expect(await failure(session.accessToken())).toBe("unreachable");
  expect(session.person?.name).toBe("ann");
  page.answer = () => Response.json({ error: "invalid_grant" }, { status: 400 });
  expect(await failure(session.accessToken())).toBe("session-over");
  expect(session.person).toBeNull();
  expect(open().person).toBeNull();
});

test("Cognito's cookie is deleted before and after the password", async () => {
  await signedIn();
  const logout = "https://sign-in.example/logout?client_id=client&logout_uri=https%3A%2F%2Fpage.example%2F";
  expect(visited.map(({ pathname }) => pathname)).toEqual(["/logout", "/oauth2/authorize", "/logout"]);
  expect([visited[0]?.href, visited[2]?.href]).toEqual([logout, logout]);
  expect(await session.continueSignIn(NO_QUERY, true)).toBe(false);
});

test("a sign-in does not continue if the cookie may still be there", async () => {
  await session.signIn();
  expect(await open().continueSignIn(NO_QUERY, false)).toBe(false); // Back, from the browser's error page
  expect(await open().continueSignIn(NO_QUERY, true)).toBe(false);
  online = false;
  expect(await failure(session.signIn())).toBe("offline");
  expect(visited).toHaveLength(1);
});

test("a new tab joins the session for an hour, unless it was revoked", async () => {
  await signedIn();
  const tab = new MemoryStorage();
  expect(open(tab).person).toBeNull();
  expect(await open(tab).signIn()).toBe(true);
  expect(open(tab).person?.name).toBe("ann");
  clock += 3_600_000;
  expect(await open(new MemoryStorage()).signIn()).toBe(false);
  clock -= 1;
  page.answer = () => Response.json({ error: "invalid_grant" }, { status: 400 });
  expect(await open(new MemoryStorage()).signIn()).toBe(false);
});

test("signing out ends all tabs, revokes the tokens of closed ones too, and keeps only the browser's id", async () => {
  const other = new MemoryStorage();
  const frozen = await signedIn(other, FIRST, "of the frozen tab");
  clock += 3_600_000;
  await signedIn();
  expect(frozen.hasEnded).toBe(false);
  sharedStorage.setItem("edgetrain.browser", "0123");
  for (const place of [storage, other, sharedStorage]) {
    place.setItem("edgetrain.choice", "private");
  }
  session.signOut();
  await session.revokeEnded();
  expect(revoked()).toEqual(["of the frozen tab", "refresh"]);
  expect(storage.length).toBe(0);
  expect([sharedStorage.length, sharedStorage.getItem("edgetrain.browser")]).toEqual([2, "0123"]);
  expect(frozen.hasEnded).toBe(true);
  expect(await failure(frozen.accessToken())).toBe("not-signed-in");
  expect(open(other).person).toBeNull();
  expect(other.dump()).not.toMatch(/private|frozen/);
});

test("offline, the session ends at once, and is revoked when Cognito answers", async () => {
  await signedIn();
  online = false;
  session.signOut();
  await session.revokeEnded();
  expect([open().person, revoked()]).toEqual([null, []]);
  online = true;
  expect(await open().signIn()).toBe(false);
  const broken = () => {
    throw new TypeError("no network");
  };
  for (page.answer of [broken, () => new Response("", { status: 503 }), () => new Response(""), broken]) {
    await open().revokeEnded();
  }
  expect(revoked()).toEqual(["refresh", "refresh", "refresh"]);
});

/** Open a new tab, as the app does. */
async function openNewTab(): Promise<Session> {
  const tab = open(new MemoryStorage());
  await tab.resumeOffline();
  return tab;
}

test("without a network, a new tab opens for the person who stays, without tokens or groups", async () => {
  await signedIn(storage, tokenOf({ ...ANN, "cognito:groups": ["operators"] }));
  online = false;
  expect((await openNewTab()).person).toBeNull();
  session.stayOffline(true);
  clock += 30 * 24 * 3_600_000;
  const tab = await openNewTab();
  expect(tab.person).toEqual({ id: ANN.sub, name: "ann", groups: [] });
  expect(await failure(tab.accessToken())).toBe("offline");
  online = true;
  expect(await failure(tab.accessToken())).toBe("session-over");
  expect([tab.person?.name, page.requests.length]).toEqual(["ann", 1]);
  expect((await openNewTab()).person).toBeNull();
});

test("such a tab joins the session when the network returns within the hour", async () => {
  (await signedIn()).stayOffline(true);
  online = false;
  const tab = await openNewTab();
  online = true;
  expect(await tab.accessToken()).toBe(FIRST);
});

test.each<[string, () => unknown]>([
  ["the switch is off", () => session.stayOffline(false)],
  ["a sign-out", () => session.signOut()],
  ["another person's sign-in", () => signedIn(new MemoryStorage(), BOBS, "of bob")],
])("nobody stays after %s", async (_, end) => {
  (await signedIn()).stayOffline(true);
  clock += 3_600_000;
  await end();
  online = false;
  expect((await openNewTab()).person).toBeNull();
  expect(sharedStorage.dump()).not.toContain(ANN.sub);
});

test("a page whose session has ended stores neither its person nor a choice", async () => {
  const late = await signedIn();
  open(new MemoryStorage()).signOut();
  late.stayOffline(true);
  late.choices.setItem("edgetrain.detectors", "private");
  expect(sharedStorage.dump()).not.toMatch(/private|id-of-ann/);
});

test("a refresh that is answered after the sign-out stores nothing", async () => {
  await signedIn();
  clock += 3_600_000;
  const late = session.accessToken();
  session.signOut();
  expect(await failure(late)).toBe("session-over");
  expect(storage.length).toBe(0);
});

test("after an expired session, another person's sign-in ends the first one's pages", async () => {
  const anns = await signedIn();
  expect(sharedStorage.dump()).not.toContain(ANN.sub);
  anns.forget();
  const bobs = await signedIn(new MemoryStorage(), BOBS, "of bob");
  expect([anns.hasEnded, bobs.hasEnded, bobs.person?.name]).toEqual([true, false, "bob"]);
  await bobs.revokeEnded();
  expect(revoked()).toEqual(["refresh"]);
});

test("a password is changed with a token of its own, which only one page has", async () => {
  await signedIn();
  const special = tokenOf({ ...ANN, scope: "own" });
  await askForPassword(storage, (one) => one.confirmPassword());
  expect(parameters().get("scope")).toBe("aws.cognito.signin.user.admin");
  session = await answer(storage, special, "never stored");
  expect([session.mayChangePassword, open().mayChangePassword]).toEqual([true, false]);
  expect(storage.dump() + sharedStorage.dump()).not.toMatch(new RegExp(`never stored|${special}`));
  expect(await session.accessToken()).toBe(FIRST);
  for (const [__type, kind] of [
    ["NotAuthorizedException", "password-not-confirmed"],
    ["InvalidPasswordException", "password-refused"],
    ["LimitExceededException", "password-attempts"],
    ["InternalErrorException", "unexpected"],
  ]) {
    page.answer = () => Response.json({ __type }, { status: 400 });
    expect(await failure(session.changePassword("old", "new"))).toBe(kind);
  }
  expect(session.hasEnded).toBe(false);
  page.answer = () => Response.json({});
  expect(await session.changePassword("old", "new")).toBe(true);
  const sent = page.requests
    .slice(-2)
    .map(({ init }) => [new Headers(init?.headers).get("x-amz-target"), JSON.parse(String(init?.body))]);
  expect(sent).toEqual([
    [
      "AWSCognitoIdentityProviderService.ChangePassword",
      { AccessToken: special, PreviousPassword: "old", ProposedPassword: "new" },
    ],
    ["AWSCognitoIdentityProviderService.GlobalSignOut", { AccessToken: special }],
  ]);
  expect(session.hasEnded).toBe(true);
});

test("another person's password does not confirm a change, and ends the session", async () => {
  await signedIn();
  await askForPassword(storage, (one) => one.confirmPassword());
  session = await answer(storage, BOBS, "of bob");
  expect([session.mayChangePassword, session.person]).toEqual([false, null]);
});

test("reads the person from the token", () => {
  const username = "Zo\u00eb \u{1f408}";
  const groups = ["reviewers"];
  expect(personOf(tokenOf({ sub: "1", username, "cognito:groups": groups }))).toEqual({
    id: "1",
    name: username,
    groups,
  });
  expect(personOf(FIRST).groups).toEqual([]);
  expect(personOf(tokenOf({ ...ANN, "cognito:groups": "reviewers" })).groups).toEqual([]);
  expect(() => personOf("opaque")).toThrow(Failure);
});
