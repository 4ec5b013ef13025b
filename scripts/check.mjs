// Runs the checks of the source and the docs, until one fails: `npm run check -- [NAME…]`.
import { spawnSync } from 'node:child_process';

import { fail, root } from './steps.mjs';

const typeCheck = (project) =>
  `tsc -p ${project}.json --noEmit --incremental --tsBuildInfoFile node_modules/.cache/${project}.tsbuildinfo`;

const CHECKS = {
  types: `${typeCheck('tsconfig')} && ${typeCheck('tsconfig.page')}`,
  lint: 'oxlint --type-aware --deny-warnings',
  format: 'biome format .',
  deadcode: 'knip',
  docs: 'npm run --silent docs:check',
};

const all = Object.keys(CHECKS);
const named = process.argv.slice(2);
const unknown = named.find((name) => !all.includes(name));
if (unknown !== undefined) fail(`there is no check "${unknown}"; allowed: ${all.join(', ')}`);

for (const name of named.length === 0 ? all : named) {
  const { status } = spawnSync(CHECKS[name], { cwd: root, shell: true, stdio: 'inherit' });
  if (status !== 0) fail(`the check "${name}" has failed (see above). To repeat it alone: npm run check -- ${name}`);
}
