import type { StackItem } from '../../../api/index.js';
import { argv, commandLine } from '../../../base/index.js';
import { listInventory } from '../../inventory/client/index.js';
import { checkPorts, refusalText } from '../../inventory/model/port-conflicts.js';
import { newPortUses } from '../../inventory/model/port-uses.js';
import type { DeployTarget } from '../model/placement.js';
import type { Remarks } from '../model/remarks.js';
import type { ProjectDeps } from './compose-cli.js';

interface Publishing {
  readonly items: readonly StackItem[];
  readonly site: DeployTarget;
}

/** Refuses new ports that a container or a program holds. */
export async function checkHeldPorts(tools: ProjectDeps, { items, site }: Publishing, remarks: Remarks): Promise<void> {
  // Neither a one-off command nor --print, which binds no folders, publishes a port.
  if (tools.only !== undefined || tools.mayBindFolders === false) return;
  const { stack } = tools.compose.invocation;
  const specs = items.flatMap(({ object }) => (object.case === 'service' ? object.value : []));
  const verdict = await checkPorts(
    newPortUses(specs, site),
    (query) => listInventory(tools.connection, query),
    new Set(site.leaving?.map(({ id }) => id)),
  );
  const keyOf = (service: string): string => `services.${service.slice(stack.length + 1)}.ports`;
  for (const { service, text } of verdict.warnings) remarks.note('held-port', keyOf(service), text);
  for (const conflict of verdict.conflicts) {
    const takeovers = [...new Set(conflict.holders.map(({ project }) => project).filter(Boolean))].map(
      (project) =>
        `if ${project} is this project, take it over with ${commandLine([...argv`swarmctl stack deploy ${stack}`, `--adopt=${project}`])}`,
    );
    remarks.refuse(keyOf(conflict.service), [refusalText(conflict), ...takeovers].join('; '));
  }
}
