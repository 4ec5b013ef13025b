// Builds the benchmarks and runs the named ones (default: all) with this package's Node.js.
// Options: --quick measures what people notice first, within two minutes; --busy keeps all processors busy meanwhile.
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/** What `--quick` runs, unless benchmarks are given. */
const QUICK = ['start', 'daily', 'converge'];

const root = fileURLToPath(new URL('..', import.meta.url));
const tool = (name) => `${root}node_modules/.bin/${name}`;
const node = existsSync(tool('node')) ? tool('node') : process.execPath;

const given = process.argv.slice(2);
const isQuick = given.includes('--quick');
const named = given.filter((argument) => !argument.startsWith('--'));

run('npm', ['run', '--silent', 'build']);
run(tool('tsc'), ['-p', 'tsconfig.bench.json']);
run(node, [
  '--expose-gc',
  `${root}dist-bench/bench/main.js`,
  ...(isQuick && named.length === 0 ? QUICK : []),
  ...given,
]);

function run(command, args) {
  const { status, signal } = spawnSync(command, args, { cwd: root, stdio: 'inherit' });
  if (status !== 0) process.exit(status ?? (signal === null ? 1 : 130));
}
