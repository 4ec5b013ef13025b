// Installs the last commit from a git URL, as the guide of the library says. npm builds it, and needs its registry for that.
import { writeFileSync } from 'node:fs';

import { expect, it } from 'vitest';

import { runCommand } from '../support/engines/docker-cli.js';
import { compileLibraryFiles, runExamples, runGuide } from '../support/installation/library.js';
import { useLab } from '../support/lab/lab.js';
import { REPOSITORY } from '../support/runner/repository.js';

const lab = useLab();

it('installs from a local git URL, and then compiles and runs the guide and the examples', async () => {
  const project = lab.makeDirectory();
  writeFileSync(`${project}/package.json`, '{ "type": "module" }');
  // The user's own npm with its settings, and nothing that an "npm test" around this run has added.
  const own = Object.entries(process.env).filter(([name]) => !/^npm_(?!config_registry)/.test(name));
  const PATH = (process.env['PATH'] ?? '').replaceAll(/[^:]*node_modules[^:]*:/g, '');
  const env = { ...(Object.fromEntries(own) as Record<string, string>), PATH };
  const install = ['install', '--no-audit', `git+file://${REPOSITORY}`];
  const { code, stderr } = await runCommand('npm', install, { cwd: project, env, timeoutMs: 1_800_000 });
  expect(code, stderr).toBe(0);
  await compileLibraryFiles(project);
  await runGuide(project);
  await runExamples(project);
});
