/** The inputs of models for sound and for logs: a file, the microphone, or a phone's motion sensors. */

import { parseResponse } from "../api";
import { card, field, hint } from "../console/parts";
import { failureOf, inputFailure } from "../failures";
import { make } from "../page/elements";
import { counted } from "../page/words";
import { describeWindow, LogCutter, LogSettings } from "../recordings/log_cutter";
import { readLog } from "../recordings/log_file";
import { listWrittenColumns } from "../recordings/log_sensors";
import { splitClockName } from "../recordings/log_split_clocks";
import { convertSeconds, describeSeconds } from "../recordings/log_times";
import { startMicrophone } from "../recordings/microphone";
import { startMotion } from "../recordings/motion";
import { LiveRecording } from "../recordings/recording";
import { CLIP_WINDOWS, cutSound, SoundCutter, SoundSettings } from "../recordings/sound_cutter";
import { decodeSound } from "../recordings/sound_file";
import { decoded, readCsv } from "../tables/csv";
import { listed } from "../tables/text";
import { CSV_FILES, fileChooser, type Give, makeForm, notationFields, Problem } from "./inputs";
import type { ServedTask } from "./responses";
import { makeSensorFields } from "./sensor_fields";

const QUIETEST_DECIBELS = -60;
/** After this many readings in a row that each follow a gap, the sensors count as too slow for the model. */
const MAX_GAPS = 50;

export function makeSoundInput(task: ServedTask, give: Give): HTMLElement {
  const settings = parseResponse(() => SoundSettings(task.input, "input"));
  const [choose, ofFile] = fileChooser("Choose a sound file", "audio/*,.wav,.flac,.ogg,.mp3", give, async (bytes) => {
    const { samples, rate } = await decodeSound(bytes);
    return { parts: cutSound(settings, samples, rate), listNotes: () => [] };
  });
  const level = make("meter", { min: QUIETEST_DECIBELS, max: 0, ariaLabel: "Loudness", hidden: true });
  const { button, problem, toggle } = makeLiveButton("the microphone", give, (live) => {
    let cutter: SoundCutter | undefined;
    live.signal.addEventListener("abort", () => {
      live.add(cutter?.finish() ?? []);
      level.hidden = true;
    });
    return startMicrophone(live, (samples, rate) => {
      cutter ??= new SoundCutter(settings, rate);
      live.add(cutter.feed(samples));
      level.value = 20 * Math.log10(samples.reduce((peak, sample) => Math.max(peak, sample), Number.EPSILON));
      level.hidden = false;
    });
  });
  const [seconds, hop] = [settings.window / settings.rate, settings.hop / settings.rate];
  const about = hint(
    `A clip of up to ${CLIP_WINDOWS * seconds} s gets one answer. Longer sound gets one every ${hop} s, for a window of ${seconds} s. `,
    "Files can be WAV, FLAC, Ogg or MP3. Times are in seconds.",
  );
  const actions = make("div", { className: "actions" }, button, choose);
  return card("Input", makeForm(toggle, actions, level, problem.element, ofFile.element, about));
}

/** `again` is called when the last file has to be read in another way. */
export function makeLogInput(task: ServedTask, give: Give, again: () => void): HTMLElement {
  const settings = parseResponse(() => LogSettings(task.input, "input"));
  const { time_column: clock } = settings;
  const channels = listWrittenColumns(settings);
  const names = [...splitClockName(settings), ...channels];
  const [choices, notation] = notationFields([{ kind: "number" }, { kind: "date" }], again);
  const rate = make("input", { type: "number", step: "any", placeholder: clock === null ? `${settings.rate}` : "" });
  choices.append(field("Rate", rate, "Rows in a second, for a log without times"));
  const [choose, ofFile] = fileChooser("Choose a log", CSV_FILES, give, (bytes) => {
    if (rate.validity.badInput || rate.valueAsNumber <= 0) {
      throw inputFailure("the rate is not a number above 0: expected the rows in a second, such as 50");
    }
    const table = {
      ...readCsv(decoded(bytes, names), [...names, ...settings.channels], [], { isLog: true }),
      notation: notation(),
    };
    return readLog(settings, table, rate.value === "" ? null : rate.valueAsNumber);
  });
  return card(
    "Input",
    make("div", { className: "actions" }, choose),
    ofFile.element,
    hint(`A CSV file with the columns ${listed(names)}. ${describeAnswers(settings)}`),
    make("details", {}, make("summary", {}, "How the file is written"), choices),
    settings.ahead === 0 &&
      make("details", {}, make("summary", {}, "A phone's motion sensors"), makeMotionForm(task.task, settings, give)),
  );
}

function describeAnswers({ channels, rate, length, hop, ahead, time_column }: LogSettings): string {
  const countsRows = time_column === null && rate === 1;
  const describe = (samples: number) => (countsRows ? counted(samples, "row") : describeSeconds(samples / rate));
  if (ahead === 0) {
    return `It gets an answer every ${describe(hop)}, for a window of ${describe(length)}.`;
  }
  const need = `It needs at least ${describe(length)}, in steps of ${describe(1)}.`;
  return `${need} From then on, each row gets a forecast of ${channels[0]} ${describe(ahead)} ahead.`;
}

function makeMotionForm(task: string, settings: LogSettings, give: Give): HTMLElement {
  const sensors = makeSensorFields(task, settings.channels);
  const { button, problem, toggle } = makeLiveButton("the sensors", give, (live) => {
    const cutter = new LogCutter(settings, live.remarks, convertSeconds);
    let gaps = 0;
    sensors.element.disabled = true;
    live.signal.addEventListener("abort", () => {
      live.add(cutter.finish());
      sensors.element.disabled = false;
    });
    return startMotion(live, sensors.listFeeds(), (time, values) => {
      gaps = cutter.isGap(time) ? gaps + 1 : 0;
      live.add(cutter.feed({ time, values }));
      sensors.showReadings(values);
      if (gaps === MAX_GAPS) {
        live.stop(inputFailure(`this device's sensors report too rarely: expected ${describeWindow(settings)}`));
      }
    });
  });
  return makeForm(toggle, sensors.element, make("div", { className: "actions" }, button), problem.element);
}

/** Create the button that starts and stops a sensor. Its form has to call `toggle`. */
function makeLiveButton(sensor: string, give: Give, start: (live: LiveRecording) => Promise<void>) {
  const button = make("button", { type: "submit", className: "primary" }, `Use ${sensor}`);
  const problem = new Problem(button);
  let last: LiveRecording | undefined;
  const toggle = () => {
    if (last?.signal.aborted === false) {
      last.stop();
      return;
    }
    const live = new LiveRecording();
    last = live;
    button.textContent = `Stop ${sensor}`;
    live.signal.addEventListener("abort", () => {
      button.textContent = `Use ${sensor}`;
    });
    start(live).catch((error: unknown) => live.stop(failureOf(error)));
    give({ file: null, live, read: async () => live, refused: problem.show });
  };
  return { button, problem, toggle };
}
