/** Photographs with which to try a detector. Each is loaded when it is chosen. `CREDITS.txt` has their sources. */

import { Failure, networkFailure } from "../failures";
import { REQUEST_MILLISECONDS } from "../limits";

export interface Sample {
  readonly name: string;
  readonly url: URL;
}

export const SAMPLES: readonly Sample[] = [
  { name: "Espresso", url: new URL("./sample-espresso.jpg", import.meta.url) },
  { name: "Photographer", url: new URL("./sample-photographer.jpg", import.meta.url) },
  { name: "Astronaut", url: new URL("./sample-astronaut.jpg", import.meta.url) },
];

/** Download a sample. Throws `Failure`. */
export async function fetchSample({ name, url }: Sample): Promise<File> {
  let reply: Response;
  let body: Blob;
  try {
    reply = await fetch(url, { signal: AbortSignal.timeout(REQUEST_MILLISECONDS) });
    body = await reply.blob();
  } catch (error) {
    throw networkFailure(error, navigator.onLine);
  }
  if (!reply.ok) {
    throw new Failure("unexpected", { status: reply.status });
  }
  return new File([body], `${name}.jpg`, { type: body.type });
}
