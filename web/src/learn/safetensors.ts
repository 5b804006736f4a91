/** Reads and writes weights as safetensors. `encode` returns the same bytes as `edgetrain/federated/weights.py`.
 *
 * A file has eight bytes (length of the header, little-endian), the header (JSON: name -> dtype, shape, offsets), and
 * the bytes of the tensors. This app uses float32 and bytes. All browsers have float32 in memory as in a file,
 * little-endian.
 */

import { type Fields, fields, list, number, text, Unexpected } from "../checks";

const LENGTH_BYTES = 8;
const METADATA = "__metadata__";
const DTYPE = "F32";

export interface Tensor {
  readonly name: string;
  readonly shape: readonly number[];
  readonly values: Float32Array;
}

/** A tensor of bytes. */
export interface ByteTensor {
  readonly name: string;
  readonly shape: readonly number[];
  readonly values: Uint8Array | Int8Array;
}

/** Return the file's content. The tensors keep their order. */
export function encode(
  tensors: readonly (Tensor | ByteTensor)[],
  metadata: Readonly<Record<string, string>>,
): Uint8Array<ArrayBuffer> {
  const entries: string[] = [];
  const sorted = Object.entries(metadata).sort(([one], [other]) => (one < other ? -1 : 1));
  if (sorted.length > 0) {
    entries.push(`${ascii(METADATA)}:{${sorted.map(([name, value]) => `${ascii(name)}:${ascii(value)}`).join()}}`);
  }
  let end = 0;
  for (const { name, shape, values } of tensors) {
    const begin = end;
    end += values.byteLength;
    const dtype = values instanceof Float32Array ? DTYPE : values instanceof Int8Array ? "I8" : "U8";
    entries.push(`${ascii(name)}:{"dtype":"${dtype}","shape":[${shape.join()}],"data_offsets":[${begin},${end}]}`);
  }
  // The JSON is built as text, because an object would put names that are integers first.
  const plain = `{${entries.join()}}`;
  const header = plain.padEnd(Math.ceil(plain.length / LENGTH_BYTES) * LENGTH_BYTES); // aligns the tensors
  const file = new Uint8Array(LENGTH_BYTES + header.length + end);
  new DataView(file.buffer).setBigUint64(0, BigInt(header.length), true);
  file.set(new TextEncoder().encode(header), LENGTH_BYTES);
  let at = LENGTH_BYTES + header.length;
  for (const { values } of tensors) {
    file.set(new Uint8Array(values.buffer, values.byteOffset, values.byteLength), at);
    at += values.byteLength;
  }
  return file;
}

/**
 * Return all tensors of a file by name. Throws `Unexpected` if the file is invalid, or has tensors other than float32.
 */
export function decode(file: Uint8Array): Map<string, Tensor> {
  const { header, data } = split(file);
  const tensors = new Map<string, Tensor>();
  for (const [name, value] of Object.entries(header)) {
    if (name !== METADATA) {
      tensors.set(name, tensorOf(name, value, data));
    }
  }
  return tensors;
}

/** Return a file's metadata. Throws `Unexpected` if the file is invalid. */
export function metadataOf(file: Uint8Array): Record<string, string> {
  const metadata = fields(split(file).header[METADATA] ?? {}, METADATA);
  return Object.fromEntries(Object.entries(metadata).map(([name, value]) => [name, text(value, name)]));
}

function split(file: Uint8Array): { readonly header: Fields; readonly data: Uint8Array } {
  const length =
    file.length < LENGTH_BYTES ? 0 : Number(new DataView(file.buffer, file.byteOffset).getBigUint64(0, true));
  const start = LENGTH_BYTES + length;
  if (length === 0 || start > file.length) {
    throw new Unexpected("the file is shorter than it says");
  }
  const header = fields(JSON.parse(new TextDecoder().decode(file.subarray(LENGTH_BYTES, start))), "header");
  return { header, data: file.subarray(start) };
}

function tensorOf(name: string, value: unknown, data: Uint8Array): Tensor {
  const entry = fields(value, name);
  const dtype = text(entry["dtype"], `${name}.dtype`);
  const shape = list(entry["shape"], `${name}.shape`).map((extent) => number(extent, `${name}.shape`));
  const [begin, end] = list(entry["data_offsets"], `${name}.data_offsets`).map((at) => number(at, name));
  const size = shape.reduce((product, extent) => product * extent, 1);
  if (dtype !== DTYPE || begin === undefined || end !== begin + 4 * size || end > data.length) {
    throw new Unexpected(`${name} is ${dtype} [${shape}] from ${begin} to ${end}`);
  }
  return { name, shape, values: new Float32Array(data.slice(begin, end).buffer) }; // a copy is aligned
}

/** Encode a string as JSON like Python does: everything except printable ASCII is escaped. */
function ascii(value: string): string {
  return JSON.stringify(value).replace(
    /[\u007f-\uffff]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
