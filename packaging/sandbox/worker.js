// The worker of the static sandbox: runs `zonemq-sim play`, compiled to WebAssembly, once for each message.

import { ConsoleStdout, File, OpenFile, PreopenDirectory, WASI } from "@bjorn3/browser_wasi_shim";

// From this exit code on, nothing was judged.
const NO_VERDICT = 3;
const SCRIPT = "script.toml";
const TASK = "exercise.toml";

let compiled;

// The module is compressed with gzip, and encoded in base64.
async function compile(encoded) {
  const text = atob(encoded);
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at += 1) bytes[at] = text.charCodeAt(at);
  const stream = new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip"));
  const headers = { "content-type": "application/wasm" };
  return WebAssembly.compileStreaming(new Response(stream, { headers }));
}

// What the module imports besides WASI: the tag with which panics unwind, and threads, which `play` never starts.
function environment(module) {
  const imports = WebAssembly.Module.imports(module).filter((it) => it.module === "env");
  const supply = ({ name, kind }) =>
    kind === "tag"
      ? new WebAssembly.Tag({ parameters: ["i32"] })
      : () => {
          throw new Error(`a browser has no ${name}`);
        };
  return Object.fromEntries(imports.map((it) => [it.name, supply(it)]));
}

// Each run needs an instance of its own, as the program needs a process. `task` is the file of an exercise that is not
// bundled. `trial` chooses the script in which a written rule is tried.
async function play(file, exercise, task, trial) {
  const module = await compiled;
  const [stdout, stderr] = [[], []];
  const files = new Map([[SCRIPT, new File(await file.arrayBuffer())]]);
  if (task !== undefined) files.set(TASK, new File(new TextEncoder().encode(task)));
  const graded = task === undefined ? exercise : TASK;
  const options = graded === undefined ? [] : [`--exercise=${graded}`];
  const wasi = new WASI(
    ["zonemq-sim", "play", SCRIPT, "--for-page", `--trial=${trial}`, ...options],
    [],
    [
      new OpenFile(new File([])),
      ...[stdout, stderr].map((parts) => new ConsoleStdout((bytes) => parts.push(bytes.slice()))),
      new PreopenDirectory(".", files),
    ],
    { debug: false },
  );
  const instance = await WebAssembly.instantiate(module, {
    env: environment(module),
    wasi_snapshot_preview1: {
      ...wasi.wasiImport,
      // Time and random numbers come from the simulation, so a script has the same run everywhere.
      clock_time_get(_clock, _precision, result) {
        const { memory, simulated_nanos: nanos } = instance.exports;
        new DataView(memory.buffer).setBigUint64(result, nanos(), true);
        return 0;
      },
      random_get(buffer, length) {
        instance.exports.simulated_random(buffer, length);
        return 0;
      },
    },
  });
  if (wasi.start(instance) < NO_VERDICT) return { output: await new Blob(stdout).text() };
  const reason = (await new Blob(stderr).text()).replace(`${SCRIPT}: `, "").trim();
  return { problem: `The script cannot be run: ${reason}` };
}

self.onmessage = async ({ data: { module, file, exercise, task, trial = 0 } }) => {
  if (module !== undefined) {
    compiled = compile(module);
    return;
  }
  const failed = (error) => ({
    problem: `The simulator has failed in this browser: ${error.message ?? error}`,
  });
  postMessage(await play(file, exercise, task, trial).catch(failed));
};
