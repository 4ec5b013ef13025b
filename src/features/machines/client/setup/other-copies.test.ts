import { expect, it } from 'vitest';

import { otherCopy } from './other-copies.js';

const PACKAGE = '/opt/swarmkit-ts/bin/swarmd';
const NPM_HOME = '/usr/local/lib/node_modules/swarmkit-ts';
const NPM = `${NPM_HOME}/bin/swarmd`;
const [LOCAL, SYSTEM] = ['/usr/local/bin/swarmd', '/usr/bin/swarmd'];

function advice(program: string, earlier: string | undefined, files: Readonly<Record<string, string>>): unknown {
  return otherCopy({ program, earlier, path: '/usr/local/bin:/usr/bin' }, (path) => files[path]);
}

it('says nothing about a single installation, or one that has been removed', () => {
  expect(advice(PACKAGE, undefined, { [SYSTEM]: PACKAGE, [PACKAGE]: PACKAGE })).toBeUndefined();
  expect(advice(NPM, NPM, { [LOCAL]: NPM, [NPM_HOME]: NPM_HOME })).toBeUndefined();
  expect(advice(PACKAGE, NPM, { [SYSTEM]: PACKAGE })).toBeUndefined();
});

it('names the copy that hides this one in PATH', () => {
  expect(advice(PACKAGE, PACKAGE, { [LOCAL]: NPM, [SYSTEM]: PACKAGE })).toMatch(/^warning: .* hides .*npm uninstall/);
  expect(advice(PACKAGE, PACKAGE, { [LOCAL]: LOCAL, [SYSTEM]: PACKAGE })).toMatch(/^warning: .* hides .*full path/);
});

it("names the package to somebody who has called npm's copy", () => {
  expect(advice(NPM, PACKAGE, { [LOCAL]: NPM, [PACKAGE]: PACKAGE })).toContain(`"${PACKAGE} setup --upgrade"`);
});

it("lets npm remove its copy only if that leaves the package's links alone", () => {
  const files = { [LOCAL]: PACKAGE, [NPM_HOME]: NPM_HOME };
  expect(advice(PACKAGE, NPM, { ...files, [SYSTEM]: NPM })).toContain('npm uninstall');
  expect(advice(PACKAGE, NPM, files)).toContain(`"rm -r ${NPM_HOME}"`);
});
