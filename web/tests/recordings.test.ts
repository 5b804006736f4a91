/** Logs and sound are cut as in Python, and a live recording needs constant memory. */

import { expect, onTestFinished, test, vi } from "vitest";
import { Failure } from "../src/failures";
import type { ServedTask } from "../src/predict/responses";
import { findStretches, MAX_LIVE_WINDOWS, Timeline } from "../src/predict/timeline";
import { LogSettings } from "../src/recordings/log_cutter";
import { readLog } from "../src/recordings/log_file";
import { LiveRecording, MAX_WAITING_WINDOWS, type Part, type Window } from "../src/recordings/recording";
import { cutSound, SoundCutter, type SoundSettings } from "../src/recordings/sound_cutter";
import { decodeSound, writeWav } from "../src/recordings/sound_file";
import { readCsv } from "../src/tables/csv";
import { cases, expectNear } from "./golden";

type Expected = readonly (readonly [...times: unknown[], sum: number])[];
type SoundCase = { settings: SoundSettings; rate: number; count: number; expected: Expected };
type LogCase = { settings: unknown; rate: number | null; csv: string; expected: Expected | null; notes: string[] };

const TASK = { kind: "classification", takes: "audio", version: 3 } as ServedTask;
const makeWindow = (start: number): Window => ({ start, end: start + 1, x: new Float32Array(1) });
const makeAnswer = (share: number) => ({ labels: ["yes", "no"], values: [[share, 1 - share]], objects: [] });
const listWindows = (parts: Iterable<Part>) => [...parts].flatMap(({ windows }) => windows);

function expectWindows(windows: readonly Window[], expected: Expected): void {
  const times = windows.map(({ start, end, at, series }) =>
    [start, end, at, series].filter((one) => one !== undefined),
  );
  expect(times).toEqual(expected.map((row) => row.slice(0, -1).filter((one) => one !== null)));
  const sums = windows.map(({ x }) => x.reduce((sum, value, at) => sum + value * Math.cos(at * at), 0));
  expectNear(
    sums,
    expected.map((row) => row.at(-1) as number),
    1e-5,
  );
}

test("no stretch of equal answers spans two series", () => {
  const entries = ["a", "a", "b"].map((series, start) => ({ ...makeWindow(start), series, answer: makeAnswer(1) }));
  expect(findStretches(TASK, entries).map((stretch) => stretch.entries.length)).toEqual([2, 1]);
});

test.each(cases<SoundCase>("sounds"))(
  "$count samples at $rate Hz, whole and in pieces",
  ({ settings, rate, count, expected }) => {
    const samples = new Float32Array(count).map(
      (_, at) => Math.cos((1.5 * at * at) / count) * Math.cos((2 * at) / count - 1.2),
    );
    expectWindows(listWindows(cutSound(settings, samples, rate)), expected);
    const [cutter, windows] = [new SoundCutter(settings, rate), [] as Window[]];
    for (let at = 0; at * at < count; at++) {
      windows.push(...cutter.feed(samples.subarray(at * at, (at + 1) ** 2)));
    }
    expectWindows([...windows, ...cutter.finish()], expected);
  },
);

test.each(cases<LogCase>("logs"))("a log: $name", ({ settings, rate, csv, expected, notes }) => {
  const read = () => {
    const log = readLog(LogSettings(settings, "input"), readCsv(csv, ["time", "ax", "gz"], [], { isLog: true }), rate);
    return [listWindows(log.parts as Iterable<Part>), log.listNotes()] as const;
  };
  if (expected === null) {
    expect(read).toThrow("input-invalid");
    return;
  }
  const [windows, own] = read();
  expectWindows(windows, expected);
  expect(own.filter((note) => !note.startsWith("Columns that"))).toEqual(notes);
});

test.each([
  ["\0\0\0 ftypM4A ", "this is M4A or MP4"],
  ["time,ax\n", "this is not a sound file"],
  ["", "empty or cut off"],
  [`fLaC${"\0".repeat(14)}\x0b\xb8\0\0\x10\0\0\0`, "at most 15 minutes at 48000 Hz"],
  [String.fromCharCode(...writeWav(new Float32Array(1), 8_000).subarray(0, 22)), "empty or cut off"],
])("sound file %# is refused before it is decoded", async (text, words) => {
  const decoding = decodeSound(new Uint8Array(Buffer.from(text, "latin1")));
  await expect(decoding).rejects.toMatchObject({ facts: { detail: expect.stringContaining(words) } });
});

const SECOND_OF_WAV = Buffer.from(writeWav(new Float32Array(8_000).fill(0.1), 8_000)).toString("latin1");
const SECOND_OF_MP3 = "\xff\xe3\x18\xc0".padEnd(72, "\0").repeat(14);
const makeOggPage = (flags: string, position: string) => `OggS\0${flags}${position}`.padEnd(50, "\0");
const SECOND_OF_OGG = makeOggPage("\x02", "") + makeOggPage("\0", "\0\0\x09") + makeOggPage("\0", "\x80\xbb\x09");

test.each([SECOND_OF_WAV, SECOND_OF_MP3, SECOND_OF_OGG])(
  "sound file %# is refused if only a part is decoded",
  async (second) => {
    class OneSecond {
      readonly length: number;
      readonly numberOfChannels = 1;
      constructor(_channels: number, _length: number, rate: number) {
        this.length = rate;
      }
      decodeAudioData = () => this;
      getChannelData = () => new Float32Array(this.length);
    }
    vi.stubGlobal("OfflineAudioContext", OneSecond);
    onTestFinished(() => void vi.unstubAllGlobals());
    const decode = (text: string) => decodeSound(new Uint8Array(Buffer.from(text, "latin1")));
    await expect(decode(second + "TAG".padEnd(30_000, "x"))).resolves.toHaveProperty("samples");
    expect(await findRefusal(() => decode(second + second))).toMatch(/decodes only (49|50) %/);
  },
);

test("a slow model gets the newest windows, and then the sensor's failure", async () => {
  const live = new LiveRecording();
  for (let start = 0; start < MAX_WAITING_WINDOWS + 7; start++) {
    live.add([makeWindow(start)]);
  }
  live.stop(new Failure("microphone-lost"));
  const { windows } = (await live.parts.next()).value as Part;
  expect([windows.length, windows[0]?.start, windows[0]?.followsGap]).toEqual([MAX_WAITING_WINDOWS, 7, true]);
  expect(live.listNotes()).toEqual(["Windows that were skipped because the answers came too slowly: 7"]);
  await expect(live.parts.next()).rejects.toThrow("microphone-lost");
});

test.each([
  [true, 5],
  [false, 0],
])("a timeline keeps no samples, and forgets old answers if it is live (%s)", (isLive, first) => {
  const [timeline, answer] = [new Timeline(TASK, isLive), makeAnswer(1)];
  const add = (start: number, version: string) =>
    timeline.add([makeWindow(start)], { answers: [answer], notes: [], version });
  for (let start = 0; start < MAX_LIVE_WINDOWS + 5; start++) {
    add(start, "3");
  }
  expect(timeline.entries[0]).toEqual({ start: first, end: first + 1, followsGap: false, answer });
  expect(() => add(0, "4")).toThrow("version-replaced");
});

test("a stretch ends at another answer and at a gap, and equal probabilities are silence", () => {
  const entries = [0.9, 0.8, 0.9, 0.5, 0.1].map((share, at) => ({
    ...makeWindow(at),
    followsGap: at === 2,
    answer: makeAnswer(share),
  }));
  const stretches = findStretches(TASK, entries).map(({ name, entries: { length } }) => `${length} ${name}`);
  expect(stretches).toEqual(["2 yes", "1 yes", "1 Silence", "1 no"]);
});

const readEnding = (end: string, isLog = true) =>
  readCsv(`time,ax,gz\n0,1,2\n${end}`, ["time", "ax", "gz"], [], { isLog });
const openLog = (end: string) =>
  readLog(LogSettings(cases<LogCase>("logs")[0]?.settings, "input"), readEnding(end), null);
const findRefusal = (read: () => unknown) =>
  Promise.resolve()
    .then(read)
    .then(
      () => "",
      (error) => JSON.stringify(error),
    );

test.each(["1", "1,2", "1,2,-", "1,2,3e", '"1","2'])("a log's last line %s is left out with a note", (end) => {
  expect(readEnding(end).lines).toEqual([2]);
  expect(openLog(end).listNotes()).toEqual(["Skipped last lines that are cut off: line 3"]);
});

test("no other line counts as cut off", () => {
  expect(readEnding("1,2,3").lines).toEqual([2, 3]);
  expect(() => readEnding("1,2", false)).toThrow("input-invalid");
  expect(() => readEnding("1,2\n2,3,4")).toThrow("input-invalid");
});

test("huge times and values, and 24 bits in four bytes, are refused by name", async () => {
  expect(await findRefusal(() => openLog("1e21,2,3"))).toContain("line 3: time is '1e21': expected at most 1e+20");
  expect(await findRefusal(() => openLog("1,-1e19,3"))).toContain("ax is '-1e19': expected at most 1e+18");
  const file = Uint8Array.from(writeWav(new Float32Array(8), 16_000));
  [file[20], file[34]] = [1, 24];
  expect(await findRefusal(() => decodeSound(file))).toContain("S24_LE");
});
