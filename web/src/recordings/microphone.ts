/** The microphone, as one channel at the rate of the device's sound card. */

import { Failure, mediaFailure } from "../failures";
import workletUrl from "./microphone_worklet?worker&url";
import type { LiveRecording } from "./recording";

/**
 * Browsers apply these for calls. They would remove the steady sounds that a model listens for, and change the others.
 */
const VOICE_PROCESSING = ["echoCancellation", "noiseSuppression", "autoGainControl", "voiceIsolation"];

/**
 * Pass samples to `hear` until the recording stops. Call it in a click's handler, as Safari requires. Throws `Failure`.
 */
export async function startMicrophone(
  live: LiveRecording,
  hear: (samples: Float32Array, rate: number) => void,
): Promise<void> {
  if (navigator.mediaDevices?.getUserMedia === undefined) {
    throw new Failure(isSecureContext ? "microphone-none" : "insecure");
  }
  const { signal } = live;
  // The recording may have stopped while the browser asked for permission.
  const whenStopped = (end: () => void) => (signal.aborted ? end() : signal.addEventListener("abort", end));
  try {
    const context = new AudioContext({ latencyHint: "playback" });
    whenStopped(() => void context.close());
    const audio = Object.fromEntries(VOICE_PROCESSING.map((name) => [name, false]));
    const stream = await navigator.mediaDevices.getUserMedia({ audio });
    for (const track of stream.getTracks()) {
      whenStopped(() => track.stop());
      track.addEventListener("ended", () => live.stop(new Failure("microphone-lost")));
      if (Object.entries(track.getSettings()).some(([name, isOn]) => isOn && VOICE_PROCESSING.includes(name))) {
        live.notes.add("This browser filters the microphone's sound for calls, so answers may differ from a file's");
      }
    }
    await context.audioWorklet.addModule(workletUrl).catch((cause: unknown) => {
      throw new Error("the worklet did not load", { cause }); // its AbortError would mean a busy microphone
    });
    const node = new AudioWorkletNode(context, "microphone", { channelCount: 1, channelCountMode: "explicit" });
    node.port.addEventListener("message", ({ data }) => hear(data, context.sampleRate), { signal });
    node.port.start();
    // Its output is silent. Some browsers run only the nodes that lead to the speakers.
    context.createMediaStreamSource(stream).connect(node).connect(context.destination);
    await context.resume();
  } catch (error) {
    throw mediaFailure("microphone", error);
  }
}
