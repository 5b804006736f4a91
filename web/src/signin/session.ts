/** Sign-in with authorization code and PKCE (Cognito's `/oauth2/*`), and the tokens of the user.
 *
 * Tokens are kept in memory and in this tab's session storage: they survive a reload, and other tabs cannot read them.
 */

import { fields, number, text } from "../checks";
import type { SignInConfig } from "../config";
import { Failure, networkFailure } from "../failures";
import { challengeOf, randomText } from "./pkce";

const TOKENS = "edgetrain.tokens";
const STARTED = "edgetrain.sign-in";
/** A token that expires within this time is refreshed before it is used. */
const MARGIN_MILLISECONDS = 60_000;

interface Tokens {
  readonly access: string;
  readonly refresh: string | null;
  /** Milliseconds since 1970. */
  readonly expires: number;
}

interface Started {
  readonly state: string;
  readonly verifier: string;
}

/** The browser's functions that a session uses. Tests replace them. */
export interface Environment {
  readonly storage: Storage;
  readonly fetching: typeof fetch;
  readonly now: () => number;
  readonly online: () => boolean;
  readonly go: (url: string) => void;
  /** URL to which the sign-in page returns: this page's folder, with its final slash. */
  readonly home: string;
}

export class Session {
  #tokens: Tokens | null;
  #refreshing: Promise<string> | null = null;

  constructor(
    private readonly config: SignInConfig,
    private readonly environment: Environment,
  ) {
    this.#tokens = stored<Tokens>(environment.storage, TOKENS);
  }

  get signedIn(): boolean {
    return this.#tokens !== null;
  }

  /** The user's groups, as the token says. The service itself decides, by the same token, what users may do. */
  get groups(): readonly unknown[] {
    const claims = this.#tokens?.access.split(".")[1]?.replaceAll("-", "+").replaceAll("_", "/");
    try {
      const groups: unknown = JSON.parse(atob(claims ?? ""))["cognito:groups"];
      return Array.isArray(groups) ? groups : [];
    } catch {
      return []; // not signed in, or a token in another format
    }
  }

  /** Go to the sign-in page. Throws `Failure` if the browser offers no cryptography here. */
  async signIn(): Promise<void> {
    if (globalThis.crypto?.subtle === undefined) {
      throw new Failure("insecure");
    }
    const started: Started = { state: randomText(), verifier: randomText() };
    this.environment.storage.setItem(STARTED, JSON.stringify(started));
    const query = new URLSearchParams({
      response_type: "code",
      client_id: this.config.clientId,
      redirect_uri: this.environment.home,
      scope: this.config.scopes.join(" "),
      state: started.state,
      code_challenge_method: "S256",
      code_challenge: await challengeOf(started.verifier),
    });
    this.environment.go(`${this.config.url}/oauth2/authorize?${query}`);
  }

  /** Complete a sign-in if `query`, the page's own, is a response of the sign-in page. Returns false if it is not.
   *
   * Throws `Failure` if the sign-in was refused or not started here, or if its code was not accepted.
   */
  async finishSignIn(query: URLSearchParams): Promise<boolean> {
    const code = query.get("code");
    const error = query.get("error");
    if (code === null && error === null) {
      return false;
    }
    const started = stored<Started>(this.environment.storage, STARTED);
    this.environment.storage.removeItem(STARTED);
    if (started === null || query.get("state") !== started.state) {
      throw new Failure("sign-in-mixed-up");
    }
    if (code === null) {
      throw refused(error);
    }
    await this.#requestTokens({
      grant_type: "authorization_code",
      code,
      redirect_uri: this.environment.home,
      code_verifier: started.verifier,
    });
    return true;
  }

  /** Return an access token that is valid for at least another minute. Throws `Failure`. */
  async accessToken(): Promise<string> {
    if (this.#tokens === null) {
      throw new Failure("not-signed-in");
    }
    if (this.#tokens.expires - this.environment.now() > MARGIN_MILLISECONDS) {
      return this.#tokens.access;
    }
    this.#refreshing ??= this.#refresh(this.#tokens).finally(() => {
      this.#refreshing = null;
    });
    return this.#refreshing;
  }

  /** Delete the tokens, because the service rejected them, they cannot be refreshed, or the user signs out. */
  forget(): void {
    this.#tokens = null;
    this.environment.storage.removeItem(TOKENS);
  }

  /** Revoke the refresh token, then go to the sign-out page. */
  async signOut(): Promise<void> {
    const refresh = this.#tokens?.refresh;
    this.forget();
    if (refresh) {
      // Read the whole response: going to another page cancels requests that are in progress. If this fails, the token
      // expires within a day.
      const revoked = this.#post("revoke", { token: refresh }).then((reply) => reply.text());
      await revoked.catch(() => undefined);
    }
    const query = new URLSearchParams({ client_id: this.config.clientId, logout_uri: this.environment.home });
    this.environment.go(`${this.config.url}/logout?${query}`);
  }

  async #refresh(tokens: Tokens): Promise<string> {
    if (tokens.refresh === null) {
      this.forget();
      throw new Failure("session-over");
    }
    try {
      return await this.#requestTokens({ grant_type: "refresh_token", refresh_token: tokens.refresh }, tokens.refresh);
    } catch (error) {
      if (error instanceof Failure && error.kind === "sign-in-refused") {
        this.forget();
        throw new Failure("session-over", { cause: error });
      }
      throw error;
    }
  }

  /** Request tokens with `form` and store them. A refresh returns no new refresh token, so the old one is kept. */
  async #requestTokens(form: Record<string, string>, refresh: string | null = null): Promise<string> {
    const reply = await this.#post("token", form);
    const body: unknown = await reply.json().catch(() => null);
    if (reply.status === 400 || reply.status === 401) {
      throw refused((body as { error?: unknown } | null)?.error);
    }
    if (!reply.ok) {
      throw new Failure(reply.status === 429 ? "too-many" : "busy", { status: reply.status });
    }
    const answer = fields(body, "the sign-in's answer");
    this.#tokens = {
      access: text(answer["access_token"], "access_token"),
      refresh: answer["refresh_token"] === undefined ? refresh : text(answer["refresh_token"], "refresh_token"),
      expires: this.environment.now() + number(answer["expires_in"], "expires_in") * 1000,
    };
    this.environment.storage.setItem(TOKENS, JSON.stringify(this.#tokens));
    return this.#tokens.access;
  }

  async #post(what: "token" | "revoke", form: Record<string, string>): Promise<Response> {
    const body = new URLSearchParams({ client_id: this.config.clientId, ...form });
    try {
      return await this.environment.fetching(`${this.config.url}/oauth2/${what}`, { method: "POST", body });
    } catch (error) {
      throw networkFailure(error, this.environment.online());
    }
  }
}

/**
 * Return the failure with the error's code. Its description is not shown:
 * it comes from the URL, which anybody can write.
 */
function refused(code: unknown): Failure {
  return new Failure(
    "sign-in-refused",
    typeof code === "string" && /^[a-z_]{1,40}$/.test(code) ? { detail: code } : {},
  );
}

function stored<T>(storage: Storage, key: string): T | null {
  const value = storage.getItem(key);
  return value === null ? null : (JSON.parse(value) as T);
}
