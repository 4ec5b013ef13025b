import { existsSync, mkdirSync, mkdtempSync } from 'node:fs';
import { rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';

import type { Lab } from '../lab/lab.js';
import { cacheOf, EARLIER_COMMIT } from '../releases/commits.js';
import { REPOSITORY } from '../runner/repository.js';
import { shell } from './shell.js';

const COPY_PROGRAMS = 'cp --archive --parents bin package.json dist/programs "$to"';

/** Installs a copy of the current programs, which they take for another build. Returns the path of swarmd. */
export function installPresent(lab: Lab): Promise<string> {
  return install(lab, REPOSITORY);
}

/** Installs a release, by default the previous one. Each is built once on a machine. Returns the path of swarmd. */
export async function installEarlier(lab: Lab, commit = EARLIER_COMMIT): Promise<string> {
  const cached = cacheOf(commit);
  if (!existsSync(cached)) await buildEarlier(lab, commit, cached);
  return install(lab, cached);
}

/** Each installation has its own Node.js, so that it shares no memory with other programs on this machine. */
async function install(lab: Lab, from: string): Promise<string> {
  const to = lab.makeDirectory('build');
  await shell(
    `cd "$from"
     ${COPY_PROGRAMS}
     install -D "$node" "$to/node_modules/node-linux-${process.arch}/bin/node"
     cp --archive "$repository/node_modules/@koromix" "$to/node_modules"`,
    { from, to, repository: REPOSITORY, node: process.execPath },
  );
  return `${to}/bin/swarmd`;
}

async function buildEarlier(lab: Lab, commit: string, cached: string): Promise<void> {
  const values = { repository: REPOSITORY, commit, source: lab.makeDirectory('source') };
  await shell('git -C "$repository" archive "$commit" | tar -xC "$source"', values).catch((cause: unknown) => {
    const remedy = 'use a full clone, or run "git fetch --unshallow"';
    throw new Error(`cannot read commit ${commit} from the history of this repository: ${remedy}`, { cause });
  });
  mkdirSync(dirname(cached), { recursive: true });
  const to = mkdtempSync(`${cached}-`);
  try {
    await shell(
      `cd "$source"
       ln -s "$repository/node_modules" .
       PATH=$source/node_modules/.bin:$PATH
       buf generate
       for generator in scripts/generate-*.ts; do node "$generator"; done
       tsc -p tsconfig.build.json --noCheck --declaration false --declarationDir null --sourceMap false
       node scripts/bundle.mjs
       ${COPY_PROGRAMS}`,
      { ...values, to },
    );
    // Another run may have been faster.
    if (!existsSync(cached)) await rename(to, cached);
  } finally {
    await rm(to, { recursive: true, force: true });
  }
}
