import { expect, test } from "vitest";
import { drawCharacter } from "../src/prediction/characters";

function imageOf(isInk: (x: number, y: number) => boolean, paper: number, pen: number) {
  const level = (at: number) => (isInk((at >> 2) % 40, Math.floor((at >> 2) / 40)) ? pen : paper);
  return { width: 40, height: 30, data: Uint8ClampedArray.from({ length: 4 * 40 * 30 }, (_, at) => level(at)) };
}

// tests/unit/inputs/images/test_characters.py has the same numbers.
test.each([
  [240, 30, 3, 20],
  [10, 200, 15, 1],
])("centres a letter L of level %d on %d", (paper, pen, top, left) => {
  const isInk = (x: number, y: number) => y >= top && y < top + 12 && x >= left && x < left + (y >= top + 10 ? 6 : 2);
  expect(drawCharacter(imageOf(isInk, paper, pen), [4, 4, 1], [0, 1]).map((row) => row.join(""))).toEqual([
    "0100",
    "0100",
    "0100",
    "0110",
  ]);
});

test("refuses a blank image", () => {
  expect(() =>
    drawCharacter(
      imageOf((x) => x === 3, 200, 220),
      [8, 8, 1],
      [0, 1],
    ),
  ).toThrow();
});
