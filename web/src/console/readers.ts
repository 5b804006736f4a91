/** Builds checks for the API's responses from those for single values. The generated `responses.ts` uses them. */

import { type Api, parseResponse, postRequest } from "../api";
import { fields, list, Unexpected } from "../checks";
import type { Kinds } from "../failures";
import { DIALOG_KEYS } from "./change_keys";

export type Reader<T> = (value: unknown, where: string) => T;
export type Read<R> = R extends Reader<infer T> ? T : never;

/** Read these fields of an object, and ignore all others. */
export function record<Readers extends Record<string, Reader<unknown>>>(
  readers: Readers,
): Reader<{ readonly [Name in keyof Readers]: Read<Readers[Name]> }> {
  return (value, where) => {
    const found = fields(value, where);
    const entries = Object.entries(readers).map(([name, read]) => [name, read(found[name], `${where}.${name}`)]);
    return Object.fromEntries(entries);
  };
}

/** Read a value that may be null or missing. */
export function optional<T>(read: Reader<T>): Reader<T | null> {
  return (value, where) => (value === null || value === undefined ? null : read(value, where));
}

/** Read a value that has a default. */
export function orElse<T>(read: Reader<T>, missing: unknown): Reader<T> {
  return (value, where) => read(value === undefined ? missing : value, where);
}

export function listOf<T>(read: Reader<T>): Reader<readonly T[]> {
  return (value, where) => list(value, where).map((item, index) => read(item, `${where}[${index}]`));
}

/** Read an object with any names. */
export function mapOf<T>(read: Reader<T>): Reader<ReadonlyMap<string, T>> {
  return (value, where) =>
    new Map(Object.entries(fields(value, where)).map(([name, one]) => [name, read(one, `${where}.${name}`)]));
}

export function oneOf<const Value extends string>(...values: readonly Value[]): Reader<Value> {
  return (value, where) => {
    if (!values.includes(value as Value)) {
      throw new Unexpected(`${where} is not one of ${values.join(", ")}`);
    }
    return value as Value;
  };
}

/** Read a text, which may be empty. */
export function anyText(value: unknown, where: string): string {
  if (typeof value !== "string") {
    throw new Unexpected(`${where} is not a text`);
  }
  return value;
}

/** Read a value whose form depends on other values. */
export function anything(value: unknown): unknown {
  return value;
}

const KINDS: Kinds = {
  400: "change-refused",
  404: "change-refused",
  409: "change-refused",
  changed_meanwhile: "changed-meanwhile",
  rollout_changed: "changed-meanwhile",
  revoked: "changed-meanwhile",
  outcome_unknown: "outcome-unknown",
  not_an_admin: "not-an-admin",
  not_an_operator: "not-an-operator",
  signing_disabled: "change-refused",
};

/** Send a request of the console, and read its response. Throws `Failure`. */
export async function request<T>(
  api: Api,
  path: string,
  read: Reader<T>,
  how: RequestInit = {},
  kinds: Kinds = {},
): Promise<T> {
  const { body } = await api.call(path, how, { ...KINDS, ...kinds });
  return parseResponse(() => read(body, "answer"));
}

/** Ask for a change, with an id that makes it happen once however often it is tried. Throws `Failure`. */
export function requestChange<T>(
  api: Api,
  path: string,
  read: Reader<T>,
  body: object,
  kinds: Kinds = {},
  keys = DIALOG_KEYS,
): Promise<T> {
  const how = postRequest(body);
  return keys.use(`${path} ${how.body}`, (key) => {
    const headers = new Headers(how.headers);
    headers.set("idempotency-key", key);
    return request(api, path, read, { ...how, headers }, kinds);
  });
}

/** Build a request's path, in which each value is one encoded part: path`/runs/${id}/stop`. */
export function path(parts: TemplateStringsArray, ...values: readonly (string | number)[]): string {
  return String.raw(parts, ...values.map((value) => encodeURIComponent(value)));
}
