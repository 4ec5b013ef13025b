import { basename } from 'node:path';

import { installCondaPrograms, installGitea } from '../conda-programs.mjs';
import {
  installApplications,
  installEmulatorAndKernel,
  installSystemPackages,
  installVirtualMachines,
} from '../system-packages.mjs';
import { filesOf } from './files.mjs';

/** Installs what these projects of vitest need. `isShort` leaves out what only their slow tests need. */
export async function installFor(projects, isShort = false) {
  const hasAny = (...names) => names.some((name) => projects.includes(name));
  if (hasAny('e2e', 'machine', 'soak', 'vm')) await installSystemPackages(isShort);
  if (hasAny('e2e', 'machine', 'vm')) await installCondaPrograms(isShort);
  if (hasAny('kernel')) await installEmulatorAndKernel();
  if (hasAny('vm')) await installVirtualMachines();
}

/** Installs what only one slow file needs, if vitest's arguments select it. Tests have no network to do that. */
export async function installForApplications(args) {
  const files = filesOf('e2e').filter((file) => args.some((arg) => /[a-z]/.test(arg) && file.includes(basename(arg))));
  if (files.length > 0 && !files.includes('test/applications.e2e.test.ts')) return;
  await installApplications();
  await installGitea();
}
