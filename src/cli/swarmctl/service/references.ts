import type { Config, Secret } from '../../../api/index.js';
import { Code, SwarmError } from '../../../base/index.js';
import { resolve } from '../../../features/resolve.js';
import type { Session } from '../session.js';
import { parseEnvironmentFile } from '../values/env-file.js';
import { addedNames } from './container.js';
import type { References, ServiceFlags } from './flags.js';

/** Size limit of an environment file. An environment cannot hold nearly as much. */
const ENVIRONMENT_BYTES_MAX = 1024 * 1024;

/** Adds the content of environment files. It comes before `--env`, so that `--env` takes precedence. */
export async function withEnvironmentFiles<F extends ServiceFlags>(session: Session, flags: F): Promise<F> {
  if (flags.envFile === undefined) return flags;
  const lines: string[] = [];
  for (const path of flags.envFile) {
    const content = await session.terminal.readFile(path, ENVIRONMENT_BYTES_MAX);
    lines.push(...parseEnvironmentFile(`--env-file ${path}`, content, session.environment));
  }
  return { ...flags, env: [...lines, ...(flags.env ?? [])] };
}

/** Looks up the networks, secrets and configs in the flags. Throws NotFound if one is missing. */
export async function lookUpReferences(session: Session, flags: ServiceFlags): Promise<References> {
  const { control, call } = session;
  const secretNames = [...addedNames(flags, 'secret')];
  const configNames = [...addedNames(flags, 'config')];
  const [networks, secrets, configs] = await Promise.all([
    Promise.all((flags.network ?? []).map((given) => resolve(session, 'network', given))),
    secretNames.length === 0
      ? []
      : control.listSecrets({ filters: { names: secretNames } }, call).then((r) => r.secrets),
    configNames.length === 0
      ? []
      : control.listConfigs({ filters: { names: configNames } }, call).then((r) => r.configs),
  ]);
  return {
    networkIds: networks.map(({ id }) => id),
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
