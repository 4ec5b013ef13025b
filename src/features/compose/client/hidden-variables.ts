import { deployedContainer, type DeployTarget } from '../model/placement.js';
import { membersOf, type Project } from '../model/project.js';
import type { Remarks } from '../model/remarks.js';
import type { ComposeCli } from './compose-cli.js';

/** Names the variables that sudo may have hidden, and about which Compose does not warn. */
export async function checkHiddenVariables(
  compose: Pick<ComposeCli, 'defaulted'>,
  project: Project,
  site: DeployTarget,
  remarks: Remarks,
): Promise<void> {
  for (const member of membersOf(project)) {
    const deployed = deployedContainer(member, site);
    for (const [name, value] of Object.entries(member.service.environment ?? {})) {
      if (value !== null) continue;
      const key = `services.${member.name}.environment.${name}`;
      const remedy = `use sudo --preserve-env=${name}, set it in .env, or remove it`;
      const runsWithout = deployed?.env.every((entry) => !entry.startsWith(`${name}=`)) === true;
      const text = `it is not set, and sudo hides the variables of your shell: ${remedy}`;
      if (runsWithout) remarks.note('hidden-variable', key, text);
      else remarks.refuse(key, text);
    }
  }
  const names = await compose.defaulted();
  if (names.length === 0) return;
  const remedy = `if your shell has other values, use sudo --preserve-env=${names.join(',')}`;
  remarks.note(
    'hidden-variable',
    'sudo',
    `these variables are not set, and take their defaults: ${names.join(', ')}; ${remedy}`,
  );
}
