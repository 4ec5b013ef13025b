import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';

import { expect } from 'vitest';

import { runCommand, words } from '../engines/docker-cli.js';
import { NODE, ROOT } from './package.js';

const EXAMPLES = ['own-executor.ts', 'autoscaler.ts'];

/** Nodes start and tasks run, beside other test files. */
const TIMEOUT_MS = 120_000;

/** Puts the README's program, the guide's files and the installed examples into a project, and checks their types. */
export async function compileLibraryFiles(project: string): Promise<void> {
  const installed = `${project}/node_modules/swarmkit-ts`;
  const [readme = ''] = blocksOf(`${installed}/README.md`, 'ts');
  const guide = `${installed}/docs/start/library.md`;
  const files = guideFiles(installed);
  expect([...files.keys()]).toEqual(
    words('swarm.ts executor.ts executor.test.ts timer.ts controller.ts simulation.test.ts'),
  );
  for (const [name, code] of files.set('readme.ts', readme)) writeFileSync(`${project}/${name}`, code);
  for (const name of EXAMPLES) copyFileSync(`${installed}/examples/${name}`, `${project}/${name}`);

  const flags = /^npx tsc (--strict .*) \*\.ts$/m.exec(blocksOf(guide, 'sh').join())?.[1] ?? 'no flags in the guide';
  await compile(project, [...words(flags), ...files.keys(), ...EXAMPLES]);
}

/** The blocks of the guide in a checkout or an installed package, by the names in their first lines. */
export function guideFiles(root: string): Map<string, string> {
  const blocks = blocksOf(`${root}/docs/start/library.md`, 'ts');
  return new Map(blocks.map((code) => [/^\/\/ (\S+)/.exec(code)?.[1] ?? '', code]));
}

async function compile(project: string, args: readonly string[]): Promise<void> {
  const all = [...args, '--typeRoots', `${ROOT}node_modules/@types`];
  const checked = await runCommand(`${ROOT}node_modules/.bin/tsc`, all, { cwd: project, timeoutMs: TIMEOUT_MS });
  expect(checked).toMatchObject({ code: 0, stdout: '' });
}

/** Runs the README's program and the guide's files, which {@link compileLibraryFiles} has written. */
export async function runGuide(project: string): Promise<void> {
  // The second run resumes the nodes of the first.
  for (let run = 0; run < 2; run++) {
    expect((await outputOf(project, 'readme.ts')).match(/^hello from task \d$/gm)).toHaveLength(3);
    expect(await outputOf(project, 'swarm.ts')).toBe('worker 2\n');
  }
  for (const name of ['executor.test.ts', 'simulation.test.ts'])
    expect(await outputOf(project, name)).toMatch(/ pass 1$/m);
}

/** The same for the two examples. */
export async function runExamples(project: string): Promise<void> {
  expect(await outputOf(project, 'own-executor.ts')).toMatch(/node c is gone\nversion 2 runs on [ab], [ab], [ab]\n$/);
  copyFileSync(`${ROOT}test/support/installation/scaled-swarm.ts`, `${project}/scaled-swarm.ts`);
  expect(await outputOf(project, 'scaled-swarm.ts')).toBe('the autoscaler has added replicas\n');
}

/** The program must succeed without a word on standard error. */
async function outputOf(project: string, file: string): Promise<string> {
  const { code, stdout, stderr } = await runCommand(NODE, [file], { cwd: project, timeoutMs: TIMEOUT_MS });
  expect({ code, stderr }, stdout).toEqual({ code: 0, stderr: '' });
  return stdout;
}

function blocksOf(page: string, language: string): readonly string[] {
  const blocks = readFileSync(page, 'utf8').matchAll(new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\``, 'gms'));
  return [...blocks].map(([, code = '']) => code);
}
