/**
 * Writes `kafkarium.html`: the page with its script, style, font, module and licences.
 *
 * usage: tsx build.ts MODULE.wasm RUST-LICENCES.txt OUT.html, with VERSION in the environment
 */

import { createHash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { gzipSync } from "node:zlib";
import zopfli from "@gfx/zopfli";
import { buildSync, transformSync } from "esbuild";
import subsetFont from "subset-font";

/** Latin with its accents, punctuation, and the blocks of symbols that the console draws. The system has other scripts. */
const FONT_RANGES = [
  [0x20, 0x17f],
  [0x2010, 0x27ff],
] as const;
/** The packages that are part of the page. */
const BUNDLED = ["@xterm/xterm", "@xterm/addon-fit", "dejavu-fonts-ttf"];

const read = (path: string) => readFileSync(path, "utf8");
const escapeHtml = (text: string) => text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll('"', "&quot;");

function bundle(entry: string, define: Record<string, string> = {}): string {
  const { outputFiles } = buildSync({ entryPoints: [entry], bundle: true, minify: true, write: false, define });
  return outputFiles.map((file) => file.text).join("");
}

async function fontFace(file: string, weight: string): Promise<string> {
  const characters = FONT_RANGES.flatMap(([first, last]) =>
    Array.from({ length: last - first + 1 }, (_, offset) => String.fromCodePoint(first + offset)),
  );
  const whole = readFileSync(`node_modules/dejavu-fonts-ttf/ttf/${file}.ttf`);
  const font = await subsetFont(whole, characters.join(""), { targetFormat: "woff2" });
  const source = `url(data:font/woff2;base64,${font.toString("base64")})`;
  return `@font-face{font-family:"kafkarium mono";font-weight:${weight};src:${source}}`;
}

/** Zopfli takes about two minutes, and saves a twentieth. An unoptimised module does not need that. */
async function compress(module: Buffer): Promise<Buffer> {
  if (process.env.WEB_PROFILE === "dev") return gzipSync(module);
  // The parts of a module differ much, so more blocks than the usual 15 make it smaller.
  return Buffer.from(await zopfli.gzipAsync(module, { numiterations: 5, blocksplittingmax: 40 }));
}

function licence(name: string): string {
  const { version } = JSON.parse(read(`node_modules/${name}/package.json`));
  return `${name} ${version}\n\n${read(`node_modules/${name}/LICENSE`)}`;
}

const [modulePath, rustLicences, out] = process.argv.slice(2);
const { VERSION } = process.env;
if (!modulePath || !rustLicences || !out || !VERSION) throw new Error("run scripts/release web");

const script = bundle("src/main.ts", { WORKER_SOURCE: JSON.stringify(bundle("src/worker.ts")) });
const css = read("node_modules/@xterm/xterm/css/xterm.css") + read("src/page.css");
const fonts = (await fontFace("DejaVuSansMono", "normal")) + (await fontFace("DejaVuSansMono-Bold", "bold"));
const licences = [read("../LICENSE-MIT"), ...BUNDLED.map(licence), read(rustLicences)];
const parts: Record<string, string> = {
  script,
  scriptHash: `sha256-${createHash("sha256").update(script).digest("base64")}`,
  style: fonts + transformSync(css, { loader: "css", minify: true }).code,
  module: (await compress(readFileSync(modulePath))).toString("base64"),
  licences: escapeHtml(licences.join(`\n${"-".repeat(80)}\n`)),
  version: escapeHtml(VERSION),
};
const page = read("src/index.html").replace(/\{\{(\w+)\}\}/g, (_, name: string) => {
  const part = parts[name];
  if (part === undefined) throw new Error(`index.html has the unknown part ${name}`);
  return part;
});
writeFileSync(out, page);
