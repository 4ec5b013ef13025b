import { installCondaPrograms } from '../conda-programs.mjs';
import { installEmulatorAndKernel, installSystemPackages, installVirtualMachines } from '../system-packages.mjs';

/** Installs what these projects of vitest need. `isShort` leaves out what only their slow tests need. */
export async function installFor(projects, isShort = false) {
  const hasAny = (...names) => names.some((name) => projects.includes(name));
  if (hasAny('e2e', 'machine', 'soak', 'vm')) await installSystemPackages(isShort);
  if (hasAny('e2e', 'machine', 'vm')) await installCondaPrograms(isShort);
  if (hasAny('kernel')) await installEmulatorAndKernel();
  if (hasAny('vm')) await installVirtualMachines();
}
