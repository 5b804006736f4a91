/** The inputs of models for sound and for logs: a file, the microphone, or a phone's motion sensors. */

import { parseResponse } from "../api";
import { card, field, hint } from "../console/parts";
import { type Failure, failureOf, inputFailure } from "../failures";
import { make } from "../page/elements";
import { LogCutter } from "../recordings/log_cutter";
import { describeSamples, LogSettings } from "../recordings/log_settings";
import { startMicrophone } from "../recordings/microphone";
import { startMotion } from "../recordings/motion";
import { LiveRecording } from "../recordings/recording";
import { CLIP_WINDOWS, SoundCutter, SoundSettings } from "../recordings/sound_cutter";
import { listed } from "../tables/text";
import {
  describeFiles,
  fileChooser,
  forFiles,
  type Give,
  makeForm,
  notationFields,
  Problem,
  TABLE_FILES,
} from "./inputs";
import type { ServedTask } from "./responses";
import { makeSensorFields } from "./sensor_fields";

const QUIETEST_DECIBELS = -60;
/** After this many readings in a row that each follow a gap, the sensors count as too slow for the model. */
const MAX_GAPS = 50;

export function makeSoundInput(task: ServedTask, give: Give): HTMLElement {
  const settings = parseResponse(() => SoundSettings(task.input, "input"));
  const [choose, ofFile] = fileChooser("Choose a sound file", "audio/*,.wav,.flac,.ogg,.mp3", give);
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
    "Times are in seconds.",
  );
  const actions = make("div", { className: "actions" }, button, choose);
  const files = describeFiles(task, "Files can be WAV, FLAC, Ogg or MP3.");
  return card("Input", makeForm(toggle, actions, level, problem.element, ofFile.element, about, ...files));
}

/** `again` is called when the last file has to be read in another way. */
export function makeLogInput(task: ServedTask, give: Give, again: () => void): HTMLElement {
  const settings = parseResponse(() => LogSettings(task.input, "input"));
  const { time_column: clock } = settings;
  const [choices, notation] = notationFields([{ kind: "number" }, { kind: "date" }], again);
  const rate = make("input", { type: "number", step: "any", placeholder: clock === null ? `${settings.rate}` : "" });
  choices.append(field("Rate", rate, "Rows in a second, for a log without times"));
  const options = () => {
    if (rate.validity.badInput || rate.valueAsNumber <= 0) {
      throw inputFailure("the rate is not a number above 0: expected the rows in a second, such as 50");
    }
    return { ...notation(), ...(rate.value === "" ? {} : { rate: String(rate.valueAsNumber) }) };
  };
  const details = make("details", {}, make("summary", {}, "How the file is written"), choices);
  const giveLog: Give = (given) => {
    // A refusal may ask for one of these choices.
    const refused = (failure: Failure) => {
      details.open = true;
      given?.refused(failure);
    };
    give(given && { ...given, refused });
  };
  const [choose, ofFile] = fileChooser("Choose a log", TABLE_FILES, giveLog, options);
  return card(
    "Input",
    forFiles(make("div", { className: "actions" }, choose)),
    ofFile.element,
    hint(describeAnswers(settings)),
    ...describeFiles(task, describeColumns(settings)),
    forFiles(details),
    settings.ahead === 0 &&
      make("details", {}, make("summary", {}, "A phone's motion sensors"), makeMotionForm(task.task, settings, give)),
  );
}

function describeColumns({ time_column: clock, channels, sensors, sensor_column: sensor }: LogSettings): string {
  if (sensors.length > 0) {
    return `A CSV file or a workbook with readings of ${listed(channels)}, whose column ${sensor} names each row's sensor.`;
  }
  return `A CSV file or a workbook with the task's columns (${listed([...(clock === null ? [] : [clock]), ...channels])}).`;
}

function describeAnswers(settings: LogSettings): string {
  const { channels, length, hop, ahead } = settings;
  const describe = (samples: number) => describeSamples(settings, samples);
  if (ahead === 0) {
    return `A log gets an answer every ${describe(hop)}, for a window of ${describe(length)}.`;
  }
  const need = `A log needs at least ${describe(length)}, in steps of ${describe(1)}.`;
  return `${need} From then on, each row gets a forecast of ${channels[0]} ${describe(ahead)} ahead.`;
}

function makeMotionForm(task: string, settings: LogSettings, give: Give): HTMLElement {
  const sensors = makeSensorFields(task, settings.channels);
  const { button, problem, toggle } = makeLiveButton("the sensors", give, (live) => {
    const cutter = new LogCutter(settings, live.remarks);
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
        const most = describeSamples(settings, settings.max_gap);
        live.stop(inputFailure(`this device's sensors report too rarely: expected readings at most ${most} apart`));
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
