// Runs the checks of the source, the docs and the package, until one fails: `npm run check -- [NAME…]`.
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';

import { fail, root } from './steps.mjs';

const typeCheck = (project) =>
  `tsc -p ${project}.json --noEmit --incremental --tsBuildInfoFile node_modules/.cache/${project}.tsbuildinfo`;

const { name: packageName, version } = JSON.parse(readFileSync(`${root}package.json`, 'utf8'));
const PACKED = '.tmp';
const TARBALL = `${PACKED}/${packageName}-${version}.tgz`;

const CHECKS = {
  types: `${typeCheck('tsconfig')} && ${typeCheck('tsconfig.page')}`,
  lint: 'oxlint --type-aware --deny-warnings',
  format: 'biome format .',
  deadcode: 'knip',
  docs: 'npm run --silent docs:check',
  // The package has only ES modules.
  package: [
    'node scripts/setup.mjs',
    'node scripts/public-types.mjs',
    `npm pack --silent --ignore-scripts --pack-destination ${PACKED}`,
    `publint run --strict ${TARBALL}`,
    `attw --profile esm-only --format ascii ${TARBALL}`,
  ].join(' && '),
};

const all = Object.keys(CHECKS);
const named = process.argv.slice(2);
const unknown = named.find((name) => !all.includes(name));
if (unknown !== undefined) fail(`there is no check "${unknown}"; allowed: ${all.join(', ')}`);

for (const name of named.length === 0 ? all : named) {
  const { status } = spawnSync(CHECKS[name], { cwd: root, shell: true, stdio: 'inherit' });
  if (status !== 0) fail(`the check "${name}" has failed (see above). To repeat it alone: npm run check -- ${name}`);
}
