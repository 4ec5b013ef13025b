import type { Connection } from '../../connection.js';
import { deployedContainer, type DeployTarget } from './placement.js';
import type { Named, NamedService, Payload, Project } from './project.js';
import type { Remarks } from './remarks.js';

/** The default mode of a secret or config in a swarm. */
const READABLE = 0o444;
const EXECUTABLE = 0o555;

/**
 * Returns a service's `secrets` or `configs` for the stack file, with their modes. An executable file stays executable,
 * as under Compose. The exception is a file that is already deployed as not executable: the service has not needed that
 * permission, and adding it would replace the tasks.
 */
export function payloadMountsOf(
  namedService: NamedService,
  kind: 'secrets' | 'configs',
  deployTarget: DeployTarget,
  remarks: Remarks,
): readonly object[] {
  const deployed = deployedContainer(namedService, deployTarget)?.[kind] ?? [];
  return (namedService.service[kind] ?? []).map((use, at) => {
    const { source, target = source, mode } = use;
    if (mode !== undefined) return { ...use, mode: typeof mode === 'string' ? Number.parseInt(mode, 8) : mode };
    const key = `services.${namedService.name}.${kind}.${at}`;
    const { fileMode = READABLE } = namedService.project[kind]?.[source] ?? {};
    const earlier = deployed.flatMap(({ target: { case: type, value } }) =>
      type === 'file' && value.name === target ? value : [],
    )[0];
    if ((fileMode & 0o004) === 0 && earlier === undefined) {
      remarks.note(
        'private-file',
        key,
        'its file is private, but all users in the container can read it: to prevent that, set mode and uid',
      );
    }
    if ((fileMode & 0o100) === 0) return use;
    if (earlier?.mode !== READABLE) return { ...use, mode: EXECUTABLE };
    remarks.note(
      'kept-difference',
      key,
      'unlike its file, it is not executable: set mode: 0555, or to leave it so, mode: 0444',
    );
    return use;
  });
}

/**
 * The project's secrets or configs that a service mounts. A secret that only a build uses is left out, because it must
 * not be stored in the managers' Raft log.
 */
export function mountedPayloads(project: Project, kind: 'secrets' | 'configs'): Named<Payload> {
  const uses = Object.values(project.services).flatMap((service) => service[kind] ?? []);
  return Object.fromEntries(
    Object.entries(project[kind] ?? {}).filter(([key]) => uses.some(({ source }) => source === key)),
  );
}

/**
 * Adds a note for each secret that a release up to 0.9.0 may have stored wrongly in the swarm. There are two cases:
 * - No service mounts the secret, so it should never have been stored.
 * - The secret comes from a variable with a character such as a dash or a dot in its name. Those releases did not read
 *   the value of such a variable correctly, so the services have run with wrong content.
 */
export async function noteStoredPayloads(connection: Connection, project: Project, remarks: Remarks): Promise<void> {
  const mounted = mountedPayloads(project, 'secrets');
  const doubtful = Object.entries(project.secrets ?? {}).filter(
    ([key, { external, environment = '' }]) => external !== true && (!(key in mounted) || /\W/.test(environment)),
  );
  if (doubtful.length === 0) return;
  const filters = { names: doubtful.map(([, { name }]) => name) };
  const { secrets } = await connection.control.listSecrets({ filters }, connection.call);
  for (const [key, { name, environment }] of doubtful) {
    if (!secrets.some(({ spec }) => spec?.annotations?.name === name)) continue;
    const text =
      key in mounted
        ? `an older swarmctl misread the name ${environment}: if the plan changes ${name}, its services get the correct value for the first time`
        : `no service here mounts it, but the swarm has it from an earlier deployment: run swarmctl secret rm ${name}`;
    remarks.note('stored-secret', `secrets.${key}`, text);
  }
}
