// Bundles the page of the dashboard for browsers, into dist/programs/dashboard.
import { copyFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import { rolldown } from 'rolldown';

const root = fileURLToPath(new URL('..', import.meta.url));
const source = `${root}src/dashboard/page`;
const target = `${root}dist/programs/dashboard`;

/** Limit for the gzipped page, because people also open it over slow connections when something is wrong. */
const PACKED_BYTES_MAX = 100_000;

const TERMINAL_STYLES = fileURLToPath(import.meta.resolve('@xterm/xterm/css/xterm.css'));

/** Returns the modules that are in the page. */
export async function bundlePage() {
  const page = await bundleScript({ page: `${source}/main.tsx` });
  const terminal = await bundleScript({ terminal: `${source}/terminal.ts` });
  for (const name of ['index.html', 'terminal.html', 'icon.svg'])
    copyFileSync(`${source}/${name}`, `${target}/${name}`);
  writeFileSync(`${target}/page.css`, styles());
  writeFileSync(`${target}/terminal.css`, terminalStyles());
  const bytes = readdirSync(target)
    .filter((name) => !name.startsWith('terminal.'))
    .reduce((sum, name) => sum + gzipSync(readFileSync(`${target}/${name}`)).length, 0);
  if (bytes > PACKED_BYTES_MAX) {
    throw new Error(`the page of the dashboard has ${bytes} bytes gzipped: at most ${PACKED_BYTES_MAX} are allowed`);
  }
  return [...page, ...terminal, TERMINAL_STYLES];
}

async function bundleScript(input) {
  const bundle = await rolldown({
    cwd: root,
    input,
    platform: 'browser',
    resolve: { extensionAlias: { '.js': ['.ts', '.tsx', '.js'] } },
    transform: { jsx: { runtime: 'automatic', importSource: 'preact' }, target: 'es2022' },
  });
  const { output } = await bundle.write({ dir: target, format: 'esm', minify: true });
  await bundle.close();
  return output.flatMap(({ moduleIds }) => moduleIds);
}

function terminalStyles() {
  const own = ['styles/base.css', 'styles/controls.css', 'terminal.css'].map((name) => `${source}/${name}`);
  return [TERMINAL_STYLES, ...own].map((path) => readFileSync(path, 'utf8')).join('\n');
}

/** All style sheets in one. The rules for narrow screens come last, because they override the others. */
function styles() {
  const others = readdirSync(`${source}/styles`).filter((name) => name !== 'base.css' && name !== 'narrow.css');
  return ['base.css', ...others, 'narrow.css']
    .map((name) => readFileSync(`${source}/styles/${name}`, 'utf8'))
    .join('\n');
}
