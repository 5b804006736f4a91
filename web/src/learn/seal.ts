/** Encrypts a message for a public key with HPKE (RFC 9180) in base mode: P-256, HKDF-SHA256 and AES-128-GCM.
 * `edgetrain/federated/masking/seeds.py` decrypts it.
 */

type Bytes = Uint8Array<ArrayBuffer>;

const CURVE = { name: "ECDH", namedCurve: "P-256" };
/** Ids of the key encapsulation and of the whole suite, from the RFC. */
const KEM = concatenate(ascii("KEM"), Uint8Array.of(0, 16));
const SUITE = concatenate(ascii("HPKE"), Uint8Array.of(0, 16, 0, 1, 0, 1));
const VERSION = ascii("HPKE-v1");
const [SECRET_BYTES, KEY_BYTES, NONCE_BYTES] = [32, 16, 12];
const NONE = new Uint8Array();

/** Return a new public key, followed by the ciphertext. `info` and `additional` are authenticated. Throws if
 * `recipient` is not a point of the curve.
 */
export async function seal(
  message: Bytes,
  recipient: Bytes,
  info: Bytes,
  additional: Bytes = NONE,
  pair?: CryptoKeyPair,
): Promise<Bytes> {
  const sender = pair ?? ((await crypto.subtle.generateKey(CURVE, false, ["deriveBits"])) as CryptoKeyPair);
  const publicKey = new Uint8Array(await crypto.subtle.exportKey("raw", sender.publicKey));
  const recipientKey = await crypto.subtle.importKey("raw", recipient, CURVE, false, []);
  const exchanged = new Uint8Array(
    await crypto.subtle.deriveBits({ name: "ECDH", public: recipientKey }, sender.privateKey, 8 * SECRET_BYTES),
  );
  const shared = await expand(
    KEM,
    await extract(KEM, NONE, "eae_prk", exchanged),
    "shared_secret",
    concatenate(publicKey, recipient),
    SECRET_BYTES,
  );
  const context = concatenate(
    Uint8Array.of(0),
    await extract(SUITE, NONE, "psk_id_hash", NONE),
    await extract(SUITE, NONE, "info_hash", info),
  );
  const secret = await extract(SUITE, shared, "secret", NONE);
  const bytes = await expand(SUITE, secret, "key", context, KEY_BYTES);
  const iv = await expand(SUITE, secret, "base_nonce", context, NONCE_BYTES);
  const key = await crypto.subtle.importKey("raw", bytes, "AES-GCM", false, ["encrypt"]);
  const how = { name: "AES-GCM", iv, additionalData: additional };
  return concatenate(publicKey, new Uint8Array(await crypto.subtle.encrypt(how, key, message)));
}

/** `LabeledExtract` of the RFC. */
function extract(suite: Bytes, salt: Bytes, label: string, material: Bytes): Promise<Bytes> {
  return hmac(salt, concatenate(VERSION, suite, ascii(label), material));
}

/** `LabeledExpand` of the RFC for at most 32 bytes, which is one block of HKDF. */
async function expand(suite: Bytes, key: Bytes, label: string, info: Bytes, length: number): Promise<Bytes> {
  const input = concatenate(Uint8Array.of(0, length), VERSION, suite, ascii(label), info, Uint8Array.of(1));
  return (await hmac(key, input)).slice(0, length);
}

async function hmac(key: Bytes, message: Bytes): Promise<Bytes> {
  const padded = key.length === 0 ? new Uint8Array(32) : key; // the same result; browsers refuse an empty key
  const imported = await crypto.subtle.importKey("raw", padded, { name: "HMAC", hash: "SHA-256" }, false, ["sign"]);
  return new Uint8Array(await crypto.subtle.sign("HMAC", imported, message));
}

export function ascii(text: string): Bytes {
  return Uint8Array.from(text, (letter) => letter.charCodeAt(0));
}

function concatenate(...parts: readonly Bytes[]): Bytes {
  const whole = new Uint8Array(parts.reduce((length, part) => length + part.length, 0));
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}
