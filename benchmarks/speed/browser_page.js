// The page that `python -m benchmarks.speed.browser` measures.
// `ours` and `peer` return the seconds of one pass over the examples.

const bytes = async (name) => new Uint8Array(await (await fetch(name)).arrayBuffer());
const loaded = Promise.all([fetch("given.json").then((reply) => reply.json()), bytes("x.bin"), bytes("y.bin")]);

/** Train with the web app's worker. */
async function ours() {
  const [given, x, y] = await loaded;
  const worker = new Worker(given.worker);
  const file = { name: "", url: "", sha256: "", size: 0 };
  const settings = {
    ...{ epochs: given.passes, steps: null, batch_size: given.batch, full_batch: false, shuffle: true },
    ...{ optimizer: "sgd", learning_rate: given.rate, proximal_mu: 0, clip_norm: null },
  };
  const ticket = {
    ...{ ticket: "", round_id: "", run_id: "run", round: 1, client: "browser", seed: given.seed, settings },
    ...{ program: file, spec: file, weights: file, number_format: { max_abs_delta: 1e9 }, max_examples: 1e9, max_update_norm: null },
  };
  const [program, spec, weights] = await Promise.all(["program.tflite", "task.json", "weights.safetensors"].map(bytes));
  const examples = { x: new Float32Array(x.buffer), y: new Float32Array(y.buffer) };
  const steps = examples.y.length / given.batch;
  try {
    return await new Promise((resolve, reject) => {
      let warm = 0;
      worker.onerror = (event) => reject(new Error(event.message));
      worker.onmessage = ({ data }) => {
        if (data.kind === "failed") {
          reject(new Error(data.said));
        } else if (data.kind === "step" && data.step.step === steps) {
          warm = performance.now();
        } else if (data.kind === "step" && data.step.step === data.step.steps) {
          resolve((performance.now() - warm) / 1000 / (given.passes - 1));
        }
      };
      worker.postMessage({ ticket, program, spec, weights, examples });
    });
  } finally {
    worker.terminate();
  }
}

/** Train with TensorFlow.js. Returns {seconds}, or {error} if the backend does not start or lacks a kernel. */
async function peer(backend) {
  const [given, x, y] = await loaded;
  await script("tf.min.js");
  await script("tf-backend-wasm.min.js");
  tf.wasm.setWasmPaths("./");
  try {
    if (!(await tf.setBackend(backend))) {
      return { error: "the backend does not start" };
    }
    await tf.ready();
    const { layers } = tf;
    const model = tf.sequential({
      layers: [
        layers.conv2d({ inputShape: [28, 28, 1], filters: 16, kernelSize: 5, padding: "same", activation: "relu" }),
        layers.maxPooling2d({ poolSize: 2 }),
        layers.conv2d({ filters: 32, kernelSize: 5, padding: "same", activation: "relu" }),
        layers.maxPooling2d({ poolSize: 2 }),
        layers.flatten(),
        layers.dense({ units: 64, activation: "relu" }),
        layers.dense({ units: 62 }),
      ],
    });
    const optimizer = tf.train.sgd(given.rate);
    const images = tf.tensor4d(new Float32Array(x.buffer), [y.length / 4, 28, 28, 1]);
    const labels = tf.oneHot(tf.tensor1d(new Float32Array(y.buffer), "int32"), 62);
    const pass = async () => {
      for (let first = 0; first < images.shape[0]; first += given.batch) {
        const loss = tf.tidy(() => {
          const [some, theirs] = [images.slice(first, given.batch), labels.slice(first, given.batch)];
          return optimizer.minimize(() => tf.losses.softmaxCrossEntropy(theirs, model.predict(some)), true);
        });
        await loss.data();
        loss.dispose();
      }
    };
    await pass();
    const started = performance.now();
    await pass();
    return { seconds: (performance.now() - started) / 1000 };
  } catch (error) {
    return { error: String(error.message).split("\n")[0] };
  }
}

const scripts = new Map();

function script(src) {
  if (!scripts.has(src)) {
    const made = Object.assign(document.createElement("script"), { src });
    scripts.set(src, new Promise((resolve, reject) => Object.assign(made, { onload: resolve, onerror: reject })));
    document.head.append(made);
  }
  return scripts.get(src);
}
