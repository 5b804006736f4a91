/** Messages between the page and the worker that runs the model. */

import type { Detection } from "../detection/boxes";
import type { DetectorSpec } from "../detection/spec";
import type { SelfTest } from "./self_test";

/** What the worker needs of a model's description: all of a detector's, or the shape of an example. */
export type ModelSpec = DetectorSpec | { readonly shape: readonly number[] };

export type Request =
  | {
      readonly id: number;
      readonly do: "load";
      readonly model: ArrayBuffer;
      readonly spec: ModelSpec;
      readonly selfTest: SelfTest | null;
    }
  | { readonly id: number; readonly do: "run"; readonly input: Float32Array }
  | { readonly id: number; readonly do: "read"; readonly image: Blob }
  | { readonly id: number; readonly do: "detect"; readonly image: Blob; readonly minScore: number };

export interface DeviceResult {
  readonly notes: readonly string[];
  readonly detections: readonly Detection[];
  /** Time from the encoded JPEG to the boxes. */
  readonly milliseconds: number;
}

export type Reply =
  | { readonly id: number; readonly kind: "loaded"; readonly files: readonly string[] }
  | { readonly id: number; readonly kind: "read"; readonly example: Float32Array }
  | { readonly id: number; readonly kind: "ran"; readonly logits: readonly Float32Array[] }
  | { readonly id: number; readonly kind: "found"; readonly result: DeviceResult }
  | {
      readonly id: number;
      readonly kind: "failed";
      readonly why: "runtime-failed" | "model-unknown" | "self-test-failed" | "device-failed";
      readonly said: string;
    };
