import type { Config, Secret } from '../../../api/index.js';
import { Code, cutAt, SwarmError } from '../../../base/index.js';
import { resolve } from '../../../features/resolve.js';
import type { Session } from '../session.js';
import { badValue, UsageError } from '../usage-error.js';
import { parseEnvironmentFile } from '../values/env-file.js';
import { addedNames } from './container.js';
import type { References, ServiceFlags } from './flags.js';

/** Size limit of an environment file. An environment cannot hold nearly as much. */
const ENVIRONMENT_BYTES_MAX = 1024 * 1024;

/** Adds the values from the shell and from environment files. Files come before `--env`, so that `--env` takes precedence. */
export async function withEnvironment<F extends ServiceFlags>(session: Session, given: F): Promise<F> {
  const envAdd = given.envAdd?.map((entry) => withValue(entry, session));
  const flags = envAdd === undefined ? given : { ...given, envAdd };
  if (flags.envFile === undefined) return flags;
  const lines: string[] = [];
  for (const path of flags.envFile) {
    const content = await session.terminal.readFile(path, ENVIRONMENT_BYTES_MAX);
    lines.push(...parseEnvironmentFile(`--env-file ${path}`, content, session.environment));
  }
  return { ...flags, env: [...lines, ...(flags.env ?? [])] };
}

function withValue(entry: string, { environment }: Session): string {
  const [name, value = environment[name]] = cutAt(entry, '=');
  if (name === '') throw new UsageError('--env-add: needs a name, as in NAME=value');
  if (value === undefined) throw badValue('--env-add', entry, 'write NAME=value, or export the variable in your shell');
  return `${name}=${value}`;
}

/** Looks up the networks, secrets and configs in the flags. Throws NotFound if one is missing. */
export async function lookUpReferences(session: Session, flags: ServiceFlags): Promise<References> {
  const { control, call } = session;
  const secretNames = [...addedNames(flags, 'secret')];
  const configNames = [...addedNames(flags, 'config')];
  const idsOf = (networks: readonly string[] = []): Promise<string[]> =>
    Promise.all(networks.map(async (given) => (await resolve(session, 'network', given)).id));
  const [networkIds, addedNetworkIds, removedNetworkIds, secrets, configs] = await Promise.all([
    idsOf(flags.network),
    idsOf(flags.networkAdd),
    idsOf(flags.networkRm),
    secretNames.length === 0
      ? []
      : control.listSecrets({ filters: { names: secretNames } }, call).then((r) => r.secrets),
    configNames.length === 0
      ? []
      : control.listConfigs({ filters: { names: configNames } }, call).then((r) => r.configs),
  ]);
  return {
    networkIds,
    addedNetworkIds,
    removedNetworkIds,
    secretIds: idsByName('secret', secretNames, secrets),
    configIds: idsByName('config', configNames, configs),
  };
}

function idsByName(
  kind: string,
  names: readonly string[],
  found: readonly (Secret | Config)[],
): ReadonlyMap<string, string> {
  const ids = new Map(found.map(({ id, spec }) => [spec?.annotations?.name ?? '', id]));
  const missing = names.find((name) => !ids.has(name));
  if (missing !== undefined) throw new SwarmError(Code.NOT_FOUND, `${kind} not found: ${missing}`);
  return ids;
}
