/** A fake service for the console's clients of the API. */

import { expect } from "vitest";
import { Api } from "../src/api";
import { Failure } from "../src/failures";

export interface Service {
  readonly api: Api;
  /** The requests that were sent: "METHOD path?query body". */
  readonly requests: string[];
  /** The responses. The last one is repeated. */
  answers: (() => Response)[];
}

export function fakeService(...bodies: readonly unknown[]): Service {
  const signer = { accessToken: async () => "token", forget: () => undefined };
  const answer: typeof fetch = async (url, request = {}) => {
    const { requests, answers } = service;
    requests.push([request.method ?? "GET", String(url), request.body ?? ""].join(" ").trim());
    return ((answers.length > 1 ? answers.shift() : answers[0]) as () => Response)();
  };
  const service: Service = {
    api: new Api(
      "",
      signer,
      answer,
      () => true,
      async () => undefined,
    ),
    requests: [],
    answers: bodies.map((body) => () => Response.json(body)),
  };
  return service;
}

export const refusal = (status: number, code: string, message: string) => () =>
  Response.json({ error: { code, message } }, { status });

export async function failureOf(work: Promise<unknown>): Promise<Failure> {
  return work.then(
    () => expect.fail("it did not fail"),
    (error: unknown) => (error instanceof Failure ? error : expect.fail(String(error))),
  );
}
