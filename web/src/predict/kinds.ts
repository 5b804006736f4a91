/** The kinds of input that this page has, by the name that a model records (`edgetrain/inputs/registry.py`). */

import { toBase64 } from "../base64";
import type { Screen } from "../console/screen";
import type { Stage } from "../page/stage";
import { LogSettings } from "../recordings/log_settings";
import { SoundSettings } from "../recordings/sound_cutter";
import { writeWav } from "../recordings/wav";
import { imageInput } from "./image_input";
import { arraysInput, type Give, rowsInput } from "./inputs";
import { makeLogInput, makeSoundInput } from "./recording_inputs";
import type { ServedTask } from "./responses";
import { type SampleBody, sendArray, sendFile, sendInstance } from "./samples";

interface InputContext {
  readonly screen: Screen;
  readonly task: ServedTask;
  readonly give: Give;
  /** Read and answer the last input again. */
  readonly again: () => void;
}

export interface InputKind {
  readonly makeInput: (context: InputContext) => { readonly element: HTMLElement; readonly stage?: Stage };
  readonly makeSample: (task: ServedTask) => SampleBody;
  /** Return whether nothing that a phone produces itself fits the model. */
  readonly takesOnlyFiles?: (task: ServedTask) => boolean;
  /** Return an example as the service gets it, if that is not the list of its numbers. */
  readonly writeInstance?: (task: ServedTask, example: Float32Array) => unknown;
}

export const INPUT_KINDS: ReadonlyMap<string, InputKind> = new Map(
  Object.entries<InputKind>({
    rows: {
      makeInput: ({ task, give, again }) => ({ element: rowsInput(task, give, again) }),
      makeSample: ({ example }) => sendInstance(example),
    },
    arrays: {
      makeInput: ({ task, give }) => ({ element: arraysInput(task, give) }),
      makeSample: sendArray,
    },
    pictures: {
      makeInput: ({ screen, give }) => imageInput(screen, give),
      makeSample: () => sendFile("image/jpeg", "image.jpg"),
    },
    logs: {
      makeInput: ({ task, give, again }) => ({ element: makeLogInput(task, give, again) }),
      makeSample: () => sendFile("text/csv", "recording.csv"),
      takesOnlyFiles: ({ input }) => LogSettings(input, "input").ahead > 0,
    },
    audio: {
      makeInput: ({ task, give }) => ({ element: makeSoundInput(task, give) }),
      makeSample: () => sendFile("audio/wav", "recording.wav"),
      writeInstance: ({ input }, example) => ({
        data: toBase64(writeWav(example, SoundSettings(input, "input").rate)),
      }),
    },
  }),
);
