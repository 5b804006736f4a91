import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { defineConfig, type Plugin } from "vite";

const NOTICE = `Edgetrain's web app, and the software that it contains: LiteRT.js (@litertjs/core and @litertjs/wasm-utils, with their WebAssembly),
Copyright Google LLC. Both are licensed under the Apache License, Version 2.0, below. The licences of further packages follow it.

`;
const OTHER_PACKAGES = ["fast-png", "fflate", "iobuffer"];

/** Add the licences of the bundled software to the bundle. */
function licences(): Plugin {
  return {
    name: "licences",
    generateBundle() {
      const read = (path: string) => readFileSync(new URL(path, import.meta.url), "utf8");
      const others = OTHER_PACKAGES.map((name) => `\n\n${name}\n\n${read(`node_modules/${name}/LICENSE`)}`);
      const credits = `\n\n${read("src/samples/CREDITS.txt")}`;
      const source = NOTICE + read("../LICENSE") + others.join("") + credits;
      this.emitFile({ type: "asset", fileName: "licences.txt", source });
    },
  };
}

/** Files that are loaded on demand. They are stored only once a detector has needed them. */
const ON_DEMAND = /(^|\/)(litert_wasm|worker|licences|console|sample-)[^/]*$/;
const PUBLIC = new URL("public/", import.meta.url);

/** Insert the list of the page's files and the build's id into the service worker. */
function shell(): Plugin {
  return {
    name: "shell",
    enforce: "post",
    generateBundle(_, bundle) {
      const { "sw.js": worker, "index.html": page, ...parts } = bundle;
      if (worker?.type !== "chunk" || worker.imports.length > 0 || page?.type !== "asset") {
        throw new Error("the bundle has no index.html, or no sw.js without imports");
      }
      const built = Object.keys(parts).filter((name) => !ON_DEMAND.test(name));
      const files = ["./", "config.json", ...readdirSync(PUBLIC), ...built].sort();
      const onDemand = Object.keys(parts).filter((name) => ON_DEMAND.test(name));
      const id = createHash("sha256").update(page.source).update(files.join()).digest("hex").slice(0, 16);
      worker.code = worker.code.replaceAll("__SHELL__", JSON.stringify({ id, files, onDemand }));
    },
  };
}

export default defineConfig({
  plugins: [licences(), shell()],
  // Relative URLs, so that the folder can be served under any path.
  base: "./",
  build: {
    target: "es2022",
    // No data: URLs: the page's content security policy allows them only for images.
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    rollupOptions: {
      input: ["index.html", "src/offline/sw.ts"],
      // A service worker needs the same URL in all builds.
      output: { entryFileNames: ({ name }) => (name === "sw" ? "sw.js" : "assets/[name]-[hash].js") },
    },
  },
  // LiteRT.js loads its glue code with importScripts, which only classic workers have.
  worker: { format: "iife" },
});
