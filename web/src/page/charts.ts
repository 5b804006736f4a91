/** Small charts, as SVG. They are hidden from screen readers, because text next to them says the same. */

const SVG = "http://www.w3.org/2000/svg";
const [WIDTH, HEIGHT] = [120, 40];

/** Draw a line from left to right. 0 is at the bottom, the greatest value at the top. */
export function curve(values: readonly number[]): SVGElement {
  const top = Math.max(...values, Number.MIN_VALUE);
  const points = values.map((value, index) => {
    const x = values.length === 1 ? 0 : (index / (values.length - 1)) * WIDTH;
    return `${x.toFixed(1)},${(HEIGHT - (value / top) * HEIGHT).toFixed(1)}`;
  });
  return chart("curve", [shape("polyline", { points: points.join(" ") })]);
}

export function bars(counts: readonly number[]): SVGElement {
  const top = Math.max(...counts, 1);
  const width = WIDTH / counts.length;
  return chart(
    "bars",
    counts.map((count, index) => {
      // Bars that are not empty are at least 1 high, so that they are visible.
      const height = count === 0 ? 0 : Math.max((count / top) * HEIGHT, 1);
      return shape("rect", { x: index * width, y: HEIGHT - height, width: width - 1, height });
    }),
  );
}

function chart(kind: string, parts: readonly SVGElement[]): SVGElement {
  const svg = shape("svg", {
    class: kind,
    viewBox: `0 -1 ${WIDTH} ${HEIGHT + 2}`,
    preserveAspectRatio: "none",
    "aria-hidden": "true",
  });
  svg.append(...parts);
  return svg;
}

/** Create an element of SVG. */
export function shape(name: string, attributes: Readonly<Record<string, string | number>>): SVGElement {
  const element = document.createElementNS(SVG, name) as SVGElement;
  for (const [attribute, value] of Object.entries(attributes)) {
    element.setAttribute(attribute, String(value));
  }
  return element;
}
