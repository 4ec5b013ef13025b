import { existsSync, mkdirSync, mkdtempSync } from 'node:fs';
import { rename, rm } from 'node:fs/promises';

import type { Lab } from '../lab.js';
import { REPOSITORY } from '../repository.js';
import { shell } from './shell.js';

/** In 0.5.0, gossip and name servers are part of swarmd and containers use macvlan. */
const COMMITS = {
  '0.5.0': '60aec853',
  '0.9.0': 'b0f20aad',
  '0.10.0': '82907e28',
  '0.11.0': '44c7a595',
  '0.12.0': '426a6a85',
} as const;
export const LAST_RELEASE = Object.keys(COMMITS).at(-1) as keyof typeof COMMITS;
const CACHE = '/var/cache/swarmkit-ts';
const COPY_PROGRAMS = 'cp --archive --parents bin package.json dist/programs "$to"';

/** Installs a copy of the current programs, which they take for another build. Returns the path of swarmd. */
export function installPresent(lab: Lab): Promise<string> {
  return install(lab, REPOSITORY);
}

/** Installs a release, which is built once on each machine. Returns the path of swarmd. */
export async function installEarlier(lab: Lab, release: keyof typeof COMMITS = '0.5.0'): Promise<string> {
  const cached = `${CACHE}/programs-${COMMITS[release]}`;
  if (!existsSync(cached)) await buildEarlier(lab, COMMITS[release], cached);
  return install(lab, cached);
}

/** Each installation has its own Node.js, so that it shares no memory with other programs on this machine. */
async function install(lab: Lab, from: string): Promise<string> {
  const to = lab.makeDirectory('build');
  await shell(
    `cd "$from"
     ${COPY_PROGRAMS}
     install -D "$node" "$to/node_modules/node-linux-${process.arch}/bin/node"`,
    { from, to, node: process.execPath },
  );
  return `${to}/bin/swarmd`;
}

async function buildEarlier(lab: Lab, commit: string, cached: string): Promise<void> {
  const values = { repository: REPOSITORY, commit, source: lab.makeDirectory('source') };
  await shell('git -C "$repository" archive "$commit" | tar -xC "$source"', values).catch((cause: unknown) => {
    const remedy = 'use a full clone, or run "git fetch --unshallow"';
    throw new Error(`cannot read commit ${commit} from the history of this repository: ${remedy}`, { cause });
  });
  mkdirSync(CACHE, { recursive: true });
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
