import {
  ContainerSpec_PullOptionsSchema,
  create,
  imageOfSpec,
  nameOf,
  stackOf,
  warningNotice,
  withKeptLogin,
  withoutMesh,
  withPullOptions,
  type Annotations,
  type Notice,
  type StackItem,
} from '../../../api/index.js';
import { argv, commandLine, errorText } from '../../../base/index.js';
import { PAYLOAD_BYTES_LIMITS } from '../../../manager/control-api/index.js';
import { withExactImages, type FindImage } from '../../images/client/stack-images.js';
import { swarmctlFor } from '../../manager-address.js';
import type { DeployTarget } from '../model/placement.js';
import { Remarks } from '../model/remarks.js';
import type { StackFile } from '../model/stack-file.js';
import { externalsOf, filesOf, stackItems } from '../model/stack-items.js';
import type { ComposeDeps } from './deps.js';
import { refuseObstacles } from './prepare.js';

/** The inputs from which {@link projectItems} makes the specs of a project. */
export interface ItemSource {
  readonly stack: string;
  readonly file: StackFile;
  readonly deployTarget: DeployTarget;
  /** Resolves the name of an image to its digest. */
  readonly find: FindImage;
  /**
   * Returns the `X-Registry-Auth` header for an image. If undefined, each service keeps its login while its image
   * stays in the same registry.
   */
  readonly loginFor: ((image: string) => Promise<string>) | undefined;
}

interface Stored {
  readonly id: string;
  readonly spec?: { readonly annotations?: Annotations | undefined } | undefined;
}

/**
 * Makes the final specs of a translated project. Unlike those of `stackItems` alone, they have the contents of secrets
 * and configs, registry logins, and image digests. `messages` has the warnings about these specs.
 */
export async function projectItems(
  deps: ComposeDeps,
  { stack, file, deployTarget, find, loginFor }: ItemSource,
): Promise<{ readonly items: readonly StackItem[]; readonly messages: readonly Notice[] }> {
  const remarks = new Remarks();
  const [contents, configIds] = await Promise.all([readFiles(deps, file, remarks), findExternals(deps, file, remarks)]);
  const given = stackItems(file, { stack, contents, configIds }, remarks);
  await refuseObstacles(deps, stack, remarks);
  const deployed = deployTarget.services.filter(({ spec }) => stackOf(spec) === stack);
  const byName = new Map(deployed.map((one) => [nameOf(one), one]));
  const items: StackItem[] = [];
  const warnings: string[] = [];
  for (const item of given) {
    if (item.object.case !== 'service') {
      items.push(item);
      continue;
    }
    const spec = item.object.value;
    const registryAuth = await loginFor?.(imageOfSpec(spec.task));
    const value =
      registryAuth === undefined
        ? withKeptLogin(spec, byName.get(nameOf({ spec })))
        : withPullOptions(spec, create(ContainerSpec_PullOptionsSchema, { registryAuth }));
    items.push({ ...item, object: { case: 'service', value } });
    const warning = withoutMesh(spec, deployTarget.nodes, 'mode: host');
    if (warning !== undefined) warnings.push(warning);
  }
  const exact = await withExactImages(items, deployed, { find, command: swarmctlFor(deps.manager) });
  return { items: exact.items, messages: [...warnings.map(warningNotice), ...exact.messages] };
}

async function readFiles(
  { machine }: Pick<ComposeDeps, 'machine'>,
  file: StackFile,
  remarks: Remarks,
): Promise<ReadonlyMap<string, Uint8Array>> {
  const contents = new Map<string, Uint8Array>();
  for (const { key, path } of filesOf(file)) {
    try {
      if (!contents.has(path)) contents.set(path, await machine.readFile(path, PAYLOAD_BYTES_LIMITS.configs));
    } catch (error) {
      remarks.refuse(key, errorText(error));
    }
  }
  return contents;
}

/**
 * Refuses external networks, secrets and configs that the swarm lacks. Returns the ids of configs by name, which a
 * `credential_spec` needs.
 */
async function findExternals(
  { connection: { control, call }, manager }: Pick<ComposeDeps, 'connection' | 'manager'>,
  file: StackFile,
  remarks: Remarks,
): Promise<ReadonlyMap<string, string>> {
  const idsOf = async (names: string[], list: (filters: { names: string[] }) => Promise<readonly Stored[]>) =>
    new Map(
      names.length === 0 ? [] : (await list({ names })).map(({ id, spec }) => [spec?.annotations?.name ?? '', id]),
    );
  const namesOf = (kind: 'networks' | 'secrets' | 'configs') => externalsOf(file, kind).map(([, name]) => name);
  const credentials = Object.values(file.services).flatMap(
    ({ credential_spec: spec }) => file.configs[spec?.config ?? '']?.name ?? [],
  );
  const [networks, secrets, configs] = await Promise.all([
    idsOf(namesOf('networks'), async (filters) => (await control.listNetworks({ filters }, call)).networks),
    idsOf(namesOf('secrets'), async (filters) => (await control.listSecrets({ filters }, call)).secrets),
    idsOf(
      [...namesOf('configs'), ...credentials],
      async (filters) => (await control.listConfigs({ filters }, call)).configs,
    ),
  ]);
  const command = swarmctlFor(manager);
  const kinds = [
    ['networks', networks, (name: string) => argv`docker network create --driver overlay --attachable ${name}`],
    ['secrets', secrets, (name: string) => argv`swarmctl secret create ${name} --file FILE`],
    ['configs', configs, (name: string) => argv`swarmctl config create ${name} --file FILE`],
  ] as const;
  for (const [kind, found, remedy] of kinds) {
    for (const [key, name] of externalsOf(file, kind).filter(([, one]) => !found.has(one))) {
      remarks.refuse(`${kind}.${key}.external`, `the swarm has no ${name}: run ${commandLine(remedy(name), command)}`);
    }
  }
  return configs;
}
