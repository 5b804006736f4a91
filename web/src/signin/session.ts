/**
 * A tab's session: sign-in with authorization code and PKCE, the tokens, and sign-out (ADR 9).
 *
 * Cognito's cookie would sign the next person in without a password, and only a visit of its `/logout` deletes it. That
 * is impossible offline. So a sign-in visits `/logout` before and after the password, and a sign-out needs no network.
 * Each of these visits returns to this page, which continues at the stored step.
 */

import type { SignInConfig } from "../config";
import { Failure, networkFailure } from "../failures";
import { Cognito, type Network, type Person, personOf, refused, type Tokens } from "./cognito";
import { challengeOf, randomText } from "./pkce";
import { clearExcept, Shared, stored } from "./shared";

const TOKENS = "edgetrain.tokens";
/** Entries whose keys begin with this one belong to a sign-in, and outlast the change of person that it causes. */
const STARTED = "edgetrain.sign-in";
const TAB_EPOCH = "edgetrain.tab-epoch";
const PASSWORD_TOKEN = "edgetrain.password-token";
/** It also allows deleting the account and its second factor, so the session's own tokens do not have it. */
const PASSWORD_SCOPE = "aws.cognito.signin.user.admin";
/** A token that expires within this time is refreshed before it is used. */
const MARGIN_MILLISECONDS = 60_000;

type Purpose = "session" | "password";

/** A sign-in on its way. It has a `state` and a `verifier` once the password is asked for. */
interface Started {
  readonly purpose: Purpose;
  readonly state?: string;
  readonly verifier?: string;
}

/** The browser's functions that a session uses. Tests replace them. */
export interface Environment extends Network {
  /** This tab's storage, and the one of all tabs. */
  readonly storage: Storage;
  readonly sharedStorage: Storage;
  /** Return whether the app's server answers. */
  readonly isReachable: () => Promise<boolean>;
  /** Open a URL. With `replace`, it takes this page's place in the history. */
  readonly go: (url: string, replace: boolean) => void;
  /** URL to which the sign-in page returns: this page's folder, with its final slash. */
  readonly home: string;
}

export class Session {
  readonly #cognito: Cognito;
  readonly #shared: Shared;
  #epoch: string;
  #tokens: Tokens | null;
  #refreshing: Promise<string> | null = null;
  /** The person of a page that was opened without a network, and so without tokens. */
  #resumed: Person | null = null;
  /** Allows changing the password. Only the page that follows `confirmPassword` has it. */
  #passwordToken: string | null;

  constructor(
    private readonly config: SignInConfig,
    private readonly environment: Environment,
  ) {
    const { storage, sharedStorage, now } = environment;
    this.#cognito = new Cognito(config, environment);
    this.#shared = new Shared(sharedStorage, now);
    this.#epoch = storage.getItem(TAB_EPOCH) ?? "";
    this.#tokens = stored<Tokens>(storage, TOKENS);
    if (this.hasEnded) {
      this.#enterEpoch();
    }
    this.#passwordToken = storage.getItem(PASSWORD_TOKEN);
    storage.removeItem(PASSWORD_TOKEN);
  }

  get person(): Person | null {
    return this.#tokens === null ? this.#resumed : personOf(this.#tokens.access);
  }

  /** The person's choices, for all tabs. A page whose session has ended cannot leave any to the next person. */
  get choices(): Pick<Storage, "getItem" | "setItem"> {
    const { sharedStorage } = this.environment;
    return {
      getItem: (key) => sharedStorage.getItem(key),
      setItem: (key, value) => (this.hasEnded ? undefined : sharedStorage.setItem(key, value)),
    };
  }

  /** Changes with each sign-out, and whenever another person signs in. */
  get epoch(): string {
    return this.#epoch;
  }

  /** True if somebody has signed out, or another person has signed in, since this page was loaded. */
  get hasEnded(): boolean {
    return this.#epoch !== this.#shared.epoch.id;
  }

  get mayChangePassword(): boolean {
    return this.#passwordToken !== null;
  }

  /** Choose whether new tabs open for this person without a network, until the epoch ends. */
  stayOffline(stays: boolean): void {
    const { person } = this;
    if (!this.hasEnded && (person !== null || !stays)) {
      this.#shared.stay(stays ? person : null, this.#epoch);
    }
  }

  /** If nobody can sign in for lack of a network, continue for the person who stays. That gives no token. */
  async resumeOffline(): Promise<void> {
    if (this.#tokens === null && this.#shared.staying !== null && !(await this.environment.isReachable())) {
      this.#resumed = this.hasEnded ? null : this.#shared.staying;
    }
  }

  /** Join the session of the other tabs and return true, or else go to the sign-in page. Throws `Failure`. */
  async signIn(): Promise<boolean> {
    const refresh = this.#shared.findJoinable();
    if (refresh !== undefined && (await this.#renew(refresh)) !== null) {
      return true;
    }
    this.#start("session");
    return false;
  }

  /** Go to the sign-in page for a token that allows changing the password. Throws `Failure`. */
  confirmPassword(): void {
    this.#start("password");
  }

  /**
   * Take the next step of a sign-in. Returns true if the browser is leaving for Cognito.
   *
   * `query` is the page's own. `hasArrived` is false if the page was reloaded or taken from the history.
   * Throws `Failure` if the sign-in was refused or not started here, or if its code was not accepted.
   */
  async continueSignIn(query: URLSearchParams, hasArrived: boolean): Promise<boolean> {
    const started = stored<Started>(this.environment.storage, STARTED);
    const code = query.get("code");
    const error = query.get("error");
    const isAnswer = code !== null || error !== null;
    if (!isAnswer && (started === null || started.state !== undefined)) {
      return false;
    }
    this.environment.storage.removeItem(STARTED);
    if (!isAnswer && started !== null) {
      if (hasArrived) {
        await this.#askForPassword(started.purpose);
      }
      return hasArrived;
    }
    if (started?.verifier === undefined || query.get("state") !== started.state) {
      throw new Failure("sign-in-mixed-up");
    }
    if (code === null) {
      throw refused(error);
    }
    const form = { code, redirect_uri: this.environment.home, code_verifier: started.verifier };
    await this.#accept(await this.#cognito.requestTokens({ grant_type: "authorization_code", ...form }), started);
    this.#deleteCookie(true);
    return true;
  }

  /** Return an access token that is valid for at least another minute. Throws `Failure`. */
  async accessToken(): Promise<string> {
    const tokens = this.#tokens;
    if ((tokens ?? this.#resumed) === null || this.hasEnded) {
      throw new Failure("not-signed-in");
    }
    if (tokens !== null && tokens.expires - this.environment.now() > MARGIN_MILLISECONDS) {
      return tokens.access;
    }
    this.#refreshing ??= (tokens === null ? this.#join() : this.#refresh(tokens)).finally(() => {
      this.#refreshing = null;
    });
    return this.#refreshing;
  }

  /** Delete this tab's tokens, because the service rejected them, they cannot be refreshed, or the session ends. */
  forget(): void {
    if (this.#tokens?.refresh) {
      this.#shared.close(this.#tokens.refresh, this.#epoch);
    }
    this.#tokens = null;
    this.#resumed = null;
    this.#passwordToken = null;
    // A page from the back/forward cache may share its tab with a later person's session.
    if ((this.environment.storage.getItem(TAB_EPOCH) ?? "") === this.#epoch) {
      this.environment.storage.removeItem(TOKENS);
    }
  }

  /** End the session of all tabs. This needs no network; `revokeEnded` tells Cognito. */
  signOut(): void {
    this.#shared.begin(null);
    this.forget();
    clearExcept(this.environment.storage, []);
  }

  /** Revoke the refresh tokens of all sessions that have ended. Those that fail stay for the next call. */
  async revokeEnded(): Promise<void> {
    const revoke = async (token: string) => (await this.#cognito.revoke(token)) && this.#shared.remove(token);
    await Promise.all(this.environment.online() ? this.#shared.listEnded().map(revoke) : []);
  }

  /** Change the password, and sign out. Returns false if other devices could not be signed out. Throws `Failure`. */
  async changePassword(previous: string, proposed: string): Promise<boolean> {
    if (this.#passwordToken === null || this.hasEnded) {
      throw new Failure("not-signed-in");
    }
    const isEverywhere = await this.#cognito.changePassword(this.#passwordToken, previous, proposed);
    this.signOut();
    return isEverywhere;
  }

  #start(purpose: Purpose): void {
    if (globalThis.crypto?.subtle === undefined) {
      throw new Failure("insecure");
    }
    if (!this.environment.online()) {
      throw new Failure("offline");
    }
    this.environment.storage.setItem(STARTED, JSON.stringify({ purpose }));
    this.#deleteCookie(false);
  }

  #deleteCookie(replace: boolean): void {
    const query = new URLSearchParams({ client_id: this.config.clientId, logout_uri: this.environment.home });
    this.environment.go(`${this.config.url}/logout?${query}`, replace);
  }

  async #askForPassword(purpose: Purpose): Promise<void> {
    const started = { purpose, state: randomText(), verifier: randomText() };
    this.environment.storage.setItem(STARTED, JSON.stringify(started));
    const query = new URLSearchParams({
      response_type: "code",
      client_id: this.config.clientId,
      redirect_uri: this.environment.home,
      scope: purpose === "password" ? PASSWORD_SCOPE : this.config.scopes.join(" "),
      state: started.state,
      code_challenge_method: "S256",
      code_challenge: await challengeOf(started.verifier),
    });
    this.environment.go(`${this.config.url}/oauth2/authorize?${query}`, true);
  }

  /** Take the tokens that a password has given. Another person's password ends the earlier session in any case. */
  async #accept(tokens: Tokens, { purpose }: Started): Promise<void> {
    const { id } = personOf(tokens.access);
    if (purpose === "password") {
      if (id === this.person?.id) {
        this.environment.storage.setItem(PASSWORD_TOKEN, tokens.access);
      } else {
        this.signOut();
      }
      return;
    }
    // The id itself must not outlast the session, because it opens the person's drawings.
    const person = await challengeOf(`session ${id}`);
    if (person !== this.#shared.epoch.person) {
      this.#shared.begin(person);
      this.#enterEpoch();
    }
    this.#store(tokens);
    if (tokens.refresh !== null) {
      this.#shared.add(tokens.refresh, this.#epoch);
    }
  }

  /** Drop all that this tab has from an earlier epoch, except a sign-in that is on its way. */
  #enterEpoch(): void {
    this.forget();
    clearExcept(this.environment.storage, [STARTED]);
    this.#epoch = this.#shared.epoch.id;
    this.environment.storage.setItem(TAB_EPOCH, this.#epoch);
  }

  /** Get the first token of a page that was opened without a network, as `signIn` would without a password. */
  async #join(): Promise<string> {
    const refresh = this.#shared.findJoinable();
    if (refresh === undefined && !(await this.environment.isReachable())) {
      throw networkFailure(undefined, this.environment.online());
    }
    const access = refresh === undefined ? null : await this.#renew(refresh);
    if (access === null) {
      throw new Failure("session-over");
    }
    return access;
  }

  async #refresh({ refresh }: Tokens): Promise<string> {
    const access = refresh === null ? null : await this.#renew(refresh);
    if (access === null) {
      this.forget();
      throw new Failure("session-over");
    }
    return access;
  }

  /** Store new tokens, and return the access token. Returns null if Cognito refuses, or the session ends meanwhile. */
  async #renew(refresh: string): Promise<string | null> {
    try {
      const tokens = await this.#cognito.requestTokens({ grant_type: "refresh_token", refresh_token: refresh });
      return this.hasEnded ? null : this.#store(tokens);
    } catch (error) {
      if (error instanceof Failure && error.kind === "sign-in-refused") {
        return null;
      }
      throw error;
    }
  }

  #store(tokens: Tokens): string {
    this.#tokens = tokens;
    this.environment.storage.setItem(TOKENS, JSON.stringify(tokens));
    return tokens.access;
  }
}
