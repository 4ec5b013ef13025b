// Removes the declarations that no export of the package reaches. They are three quarters of all.
import { execFileSync } from 'node:child_process';
import { globSync, readFileSync, rmSync } from 'node:fs';

import { root } from './steps.mjs';

const { exports } = JSON.parse(readFileSync(`${root}package.json`, 'utf8'));
const entries = Object.values(exports).flatMap(({ types }) => types ?? []);
const options = ['--ignoreConfig', '--listFilesOnly', '--module', 'nodenext', '--types', 'node'];
const listed = execFileSync(`${root}node_modules/.bin/tsc`, [...options, ...entries], { cwd: root, encoding: 'utf8' });
const reached = new Set(listed.split('\n').map((path) => path.slice(path.lastIndexOf('dist/types/'))));
for (const path of globSync('dist/types/**/*.d.ts', { cwd: root })) if (!reached.has(path)) rmSync(root + path);
