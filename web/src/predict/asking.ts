/** What the page asks a model, and what the service and this device both return. */

import type { Answer } from "../prediction/answers";
import type { Outliers } from "../prediction/outliers";
import type { TypedRow } from "../tables/typed_row";

/** A row, an image, or examples one after the other. */
export type Input = TypedRow | Blob | Float32Array;

export interface Outcome {
  readonly answers: readonly Answer[];
  readonly notes: readonly string[];
  readonly outliers?: readonly Outliers[];
  readonly version: string;
}

/** Throws `Failure`. `progress` gets the share that is done; after `signal` is aborted, no further part is begun. */
export type Ask = (input: Input, progress: (share: number) => void, signal: AbortSignal) => Promise<Outcome>;
