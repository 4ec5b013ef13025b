import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';

import { beforeAll, it } from 'vitest';

import { useLab } from '../lab/lab.js';
import { callSurface } from './call-surface.js';
import { commandSurface } from './command-surface.js';
import { makeCopies } from './make-copies.js';
import { makeStacks } from './make-stacks.js';
import { makeState } from './make-state.js';
import { methodsIn, writeMessages } from './message-surface.js';
import { recordNode } from './record-node.js';
import { RELEASES } from './releases.js';

const { version } = JSON.parse(readFileSync('package.json', 'utf8')) as { readonly version: string };
const directory = `${RELEASES}${version}`;

const lab = useLab();

// Fails if the release is already recorded.
beforeAll(() => mkdirSync(directory));

it(`records what ${version} offers`, async () => {
  const messages = `${lab.directory}/messages.binpb`;
  await writeMessages(messages);
  await writeMessages(`${directory}/messages.binpb.gz`);
  writeFileSync(`${directory}/commands.txt`, lines(await commandSurface()));
  writeFileSync(`${directory}/calls.txt`, lines(await callSurface(lab, methodsIn(messages))));
});

it(`records the node of ${version}`, () => recordNode(`${directory}/node.cjs.br`));

it(`records what ${version} stores`, () => makeState(lab, `${directory}/state.tar.gz`));

it(`records the stacks of ${version}`, () => makeStacks(lab, `${directory}/stacks.tar.gz`));

it(`records the old copies of ${version}`, () => makeCopies(lab, `${directory}/copies.tar.gz`));

function lines(items: readonly string[]): string {
  return `${items.join('\n')}\n`;
}
