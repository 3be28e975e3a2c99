// Adds the simulator to the page of the sandbox, which comes from stdin, so that it needs no server.
//
//     node assemble.js MODULE LICENSES OUTPUT

const { readFileSync, writeFileSync } = require("node:fs");
const { join } = require("node:path");
const { text } = require("node:stream/consumers");
const { gzipSync } = require("node:zlib");
const { buildSync } = require("esbuild");

const REPOSITORY = join(__dirname, "../..");
const SHIM = "@bjorn3/browser_wasi_shim";
const SCRIPT = '<script type="module">';

function worker() {
  const { outputFiles } = buildSync({
    entryPoints: [join(__dirname, "worker.js")],
    nodePaths: [process.env.NODE_PATH],
    bundle: true,
    write: false,
    minify: true,
  });
  return outputFiles[0].text;
}

// The files to which the lessons link, by their paths.
function sources(page) {
  const [{ course }] = JSON.parse(/id="data">([^<]*)</.exec(page)[1]);
  const own = course.lessons.filter(({ code }) => code?.startsWith("crates/"));
  const paths = own.map(({ code }) => code.split("#")[0]);
  return Object.fromEntries(
    paths.map((path) => [path, readFileSync(join(REPOSITORY, path), "utf8")]),
  );
}

function licenses(ofCrates) {
  const shim = readFileSync(join(process.env.NODE_PATH, SHIM, "LICENSE-MIT"), "utf8");
  const libc =
    "wasi-libc, as Zig builds it: MIT OR Apache-2.0, with parts of musl (MIT) and cloudlibc (BSD-2-Clause).";
  return [readFileSync(ofCrates, "utf8"), libc, `${SHIM}\n\n${shim}`].join(`\n${"=".repeat(80)}\n`);
}

async function main(module, ofCrates, output) {
  const page = await text(process.stdin);
  const bundle = JSON.stringify({
    module: gzipSync(readFileSync(module), { level: 9 }).toString("base64"),
    worker: worker(),
    sources: sources(page),
    licenses: licenses(ofCrates),
  });
  const added = `<script type="application/json" id="bundle">${bundle.replaceAll("<", "\\u003c")}</script>\n`;
  writeFileSync(
    output,
    page.replace(SCRIPT, () => added + SCRIPT),
  );
}

main(...process.argv.slice(2));
