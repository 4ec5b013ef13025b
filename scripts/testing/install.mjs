import { normalize } from 'node:path';

import { installCondaPrograms, installGitea } from '../conda-programs.mjs';
import { root } from '../steps.mjs';
import {
  installApplications,
  installEmulatorAndKernel,
  installFirewalls,
  installPatroni,
  installSystemPackages,
  installVirtualMachines,
} from '../system-packages.mjs';

/** Installs what these projects of vitest need. `isShort` leaves out what only their slow tests need. */
export async function installFor(projects, isShort = false) {
  const hasAny = (...names) => names.some((name) => projects.includes(name));
  if (hasAny('e2e', 'machine', 'setups', 'soak', 'vm')) await installSystemPackages(isShort);
  if (hasAny('e2e', 'machine', 'vm')) await installCondaPrograms(isShort);
  if (hasAny('kernel')) await installEmulatorAndKernel();
  if (hasAny('vm')) await installVirtualMachines();
}

/** Installs what only single slow files need, if vitest's arguments select them. Tests have no network to do that. */
export async function installForApplications(args) {
  // Not at the top, because CI loads this file before the npm packages are installed.
  const { parseCLI } = await import('vitest/node');
  const { filter } = parseCLI(['vitest', ...args]);
  const isSelected = (file) => filter.length === 0 || filter.some((part) => `${root}${file}`.includes(normalize(part)));
  if (isSelected('test/e2e/compose/applications.e2e.test.ts')) {
    await installApplications();
    await installGitea();
  }
  if (isSelected('test/e2e/networks/firewalls.e2e.test.ts')) await installFirewalls();
  const withPatroni = ['test/e2e/data/high-availability.e2e.test.ts', 'test/e2e/backups/replica-backups.e2e.test.ts'];
  if (withPatroni.some(isSelected)) await installPatroni();
}
