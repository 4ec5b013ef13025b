import { addAlertCommands } from './nouns/alert.js';
import { addAuditCommand } from './nouns/audit.js';
import { addCertificateCommands } from './nouns/certificate.js';
import { addClusterCommands } from './nouns/cluster.js';
import { addDashboardCommands } from './nouns/dashboard.js';
import { addDataCommands } from './nouns/data.js';
import { addImageCommands } from './nouns/image.js';
import { addNetworkCommands } from './nouns/network.js';
import { addNodeCommands } from './nouns/node.js';
import { addPayloadCommands } from './nouns/payload.js';
import { addProxyCommands } from './nouns/proxy.js';
import { addExtensionCommands, addResourceCommands } from './nouns/resource.js';
import { addRegistryCommands } from './nouns/registry.js';
import { addServiceCommands } from './nouns/service.js';
import { addStackCommands } from './nouns/stack.js';
import { addTaskCommands } from './nouns/task.js';
import { addUserCommands } from './nouns/user.js';
import { addVolumeCommands } from './nouns/volume.js';
import { addWatchCommand } from './nouns/watch.js';
import { completionScript, SHELLS } from './completion.js';
import { Program, type World } from './program.js';
import { renderJson } from './render/json.js';
import { UsageError } from './usage-error.js';

/** Runs swarmctl and returns the exit code. */
export async function runSwarmctl(args: readonly string[], world: World): Promise<number> {
  return swarmctlProgram(world).run(args);
}

export function swarmctlProgram(world: World): Program {
  const program = new Program(world);
  addStackCommands(program, world);
  addServiceCommands(program);
  addDataCommands(program);
  addProxyCommands(program, world.files);
  addCertificateCommands(program);
  addPayloadCommands(program);
  addImageCommands(program, (address) => world.openEngine(address));
  addRegistryCommands(program);
  addNodeCommands(program, world);
  addClusterCommands(program, world.files);
  addDashboardCommands(program, world.web);
  addAlertCommands(program);
  addUserCommands(program, world.files);
  addAuditCommand(program);
  addTaskCommands(program);
  addNetworkCommands(program);
  addVolumeCommands(program);
  addExtensionCommands(program);
  addResourceCommands(program);
  addWatchCommand(program);
  program.command({ usage: 'version', description: 'Print the version' }, (session) =>
    session.print(session.flags.json ? renderJson({ version: world.version }) : `swarmctl ${world.version}`),
  );
  program.command<object>(
    { usage: 'completion <shell>', description: `Print a shell completion script for ${SHELLS.join(', ')}` },
    async (session, [given]) => {
      const shell = SHELLS.find((name) => name === given);
      if (shell === undefined) throw new UsageError(`shell ${given}: must be one of ${SHELLS.join(', ')}`);
      await session.print(completionScript(program.tree, shell));
    },
  );
  return program;
}
