/** Writes the microphone's samples as the file that the service takes. */

/** The code of WAV's format for floats. */
const FLOATS = 3;

/** Return samples as a WAV file of float32. In base64 it is less than half as long as their digits. */
export function writeWav(samples: Float32Array, rate: number): Uint8Array {
  const size = samples.byteLength;
  const spell = (text: string) => new Uint32Array(new TextEncoder().encode(text).buffer);
  const [floatsInOneChannel, bytesAndBits] = [FLOATS | (1 << 16), 4 | (32 << 16)];
  const format = [16, floatsInOneChannel, rate, 4 * rate, bytesAndBits];
  const header = [...spell("RIFF"), 36 + size, ...spell("WAVEfmt "), ...format, ...spell("data"), size];
  const file = new Uint32Array(header.length + samples.length);
  file.set(header);
  new Float32Array(file.buffer).set(samples, header.length);
  return new Uint8Array(file.buffer);
}
