import {
  containerOfSpec,
  create,
  nameOf,
  NAMESPACE_LABEL,
  networkName,
  ServiceSchema,
  type ContainerSpec,
  type Service,
  type StackItem,
  type TaskSpec,
} from '../../../api/index.js';
import { NEVER, newId, refusal } from '../../../base/index.js';
import type { Connection } from '../../connection.js';
import { readPreview } from '../../previews/client/previews.js';
import { assignClaim } from '../../deployments/client/submit.js';
import { withImages } from '../model/stack-file.js';
import { swarmName } from '../model/swarm-names.js';
import { ComposeCli, type ProjectFlags } from './compose-cli.js';
import type { ComposeDeps } from './deps.js';
import { ImageFinder } from './image-finder.js';
import { buildImages, deliverableOf, deliverImages, namesOf } from './images.js';
import { claimsByNode } from './node-data.js';
import { prepare } from './prepare.js';
import { bindFolders } from './project-folders.js';
import { projectItems } from './project-items.js';
import { openToolchain } from './toolchain.js';

/**
 * The call options for creating and removing the secrets and configs of one run. Ctrl-C must not cancel these calls, or
 * the secrets and configs would be left behind.
 */
const UNINTERRUPTED = { signal: NEVER, timeoutMs: 30_000 };

interface InactiveRequest extends ProjectFlags {
  readonly stack: string;
  readonly name: string;
  /** The services that the stack has. */
  readonly deployed: readonly Service[];
}

/**
 * A service that is not deployed, because its profile is off, and that exists only in this process for a one-off
 * command. Disposing it removes the secrets and configs that were created in the swarm for it.
 */
export interface InactiveService extends AsyncDisposable {
  readonly service: Service;
}

/**
 * Prepares a one-off command for a service of the local project that is not deployed, because its profile is off. It
 * builds and delivers the service's image, and makes its spec. The service is not added to the stack, and the stack
 * gets no new revision. Returns undefined if the project has no such service, or is not the project of this stack.
 */
export async function openInactive(
  base: ComposeDeps,
  { name, deployed, ...flags }: InactiveRequest,
): Promise<InactiveService | undefined> {
  const { connection, machine, report } = base;
  const { stack } = flags;
  using toolchain = await openToolchain(base).catch(() => undefined);
  if (toolchain === undefined) return undefined;
  const compose = await ComposeCli.open(toolchain, { ...flags, profile: ['*'] });
  const all = await compose.allServices().catch((error: unknown): readonly string[] => {
    if (flags.file?.length) throw error;
    return [];
  });
  const isProjectOfStack = deployed.some((one) => all.includes(nameOf(one).slice(stack.length + 1)));
  if (!all.includes(swarmName(name)) || !isProjectOfStack) return undefined;
  await report({ kind: 'inactive-service', service: `${stack}_${name}`, directory: compose.invocation.directory });
  const deps = { ...toolchain, compose, only: name, isPreview: (await readPreview(connection, stack)) !== undefined };
  const first = await prepare(deps);
  if (first.conflict !== undefined) throw refusal(first.conflict);
  await using cleanUp = new AsyncDisposableStack();
  const built = await buildImages(deps, first, cleanUp);
  const prepared = built.size > 0 ? await prepare(deps, first, built) : first;
  const { deployTarget, directories } = prepared;
  const images = namesOf(built);
  const finder = new ImageFinder(deps, prepared, { built: images, isPlan: false });
  await deliverImages(deps, { stack, images: deliverableOf(built), steps: [], deployTarget }, finder);
  const file = withImages(prepared.file, images);
  const { items } = await projectItems(deps, { stack, file, deployTarget, find: finder.find, loginFor: undefined });
  for (const path of directories) toolchain.docker.makeDirectory(path);
  await bindFolders(deps, prepared.folders.bound, deployTarget);
  for (const claim of claimsByNode(prepared)) await assignClaim(connection, claim);
  return createForRun(connection, items, { stack, prefix: `${stack}_run-${newId(machine.files.random).slice(0, 8)}` });
}

/**
 * Creates the networks, secrets and configs of a one-off run, and puts their ids into the spec, as the leader does in a
 * deployment. The networks stay afterwards, as under Compose.
 */
async function createForRun(
  connection: Connection,
  items: readonly StackItem[],
  { stack, prefix }: { readonly stack: string; readonly prefix: string },
): Promise<InactiveService> {
  const { control, call } = connection;
  await using undo = new AsyncDisposableStack();
  const [{ networks }, { secrets }, { configs }] = await Promise.all([
    control.listNetworks({}, call),
    control.listSecrets({}, call),
    control.listConfigs({}, call),
  ]);
  const known = {
    secret: new Map(secrets.map((one) => [nameOf(one), one])),
    config: new Map(configs.map((one) => [nameOf(one), one])),
  };
  const networkIds = new Map(networks.map((one) => [networkName(one), one.id]));
  let spec: Service['spec'];
  for (const [at, { object }] of items.entries()) {
    const name = typeof object.value === 'object' ? nameOf({ spec: object.value }) : '';
    // Each secret and config is created under a temporary name. So the run gets the current content, and the services
    // that use the deployed secret or config stay unchanged.
    const annotations = { name: `${prefix}-${at}`, labels: { [NAMESPACE_LABEL]: stack } };
    if (object.case === 'service') spec = object.value;
    else if (object.case === 'network' && !networkIds.has(name)) {
      networkIds.set(name, (await control.createNetwork({ spec: object.value }, call)).network?.id ?? '');
    } else if (object.case === 'secret') {
      const { data, templating, driver } = object.value;
      const { secret } = await control.createSecret({ spec: { data, templating, driver, annotations } }, UNINTERRUPTED);
      if (secret === undefined) continue;
      known.secret.set(name, secret);
      undo.defer(() => ignoringFailure(control.removeSecret({ secretId: secret.id }, UNINTERRUPTED)));
    } else if (object.case === 'config') {
      const { data, templating } = object.value;
      const { config } = await control.createConfig({ spec: { data, templating, annotations } }, UNINTERRUPTED);
      if (config === undefined) continue;
      known.config.set(name, config);
      undo.defer(() => ignoringFailure(control.removeConfig({ configId: config.id }, UNINTERRUPTED)));
    }
  }
  const task = spec?.task;
  const given = containerOfSpec(spec?.task);
  if (spec === undefined || task === undefined || given === undefined) throw new Error('the project has no service');
  const container: ContainerSpec = {
    ...given,
    secrets: given.secrets.map((one) => {
      const secret = known.secret.get(one.secretName);
      return secret === undefined ? one : { ...one, secretId: secret.id, secretName: nameOf(secret) };
    }),
    configs: given.configs.map((one) => {
      const config = known.config.get(one.configName);
      return config === undefined ? one : { ...one, configId: config.id, configName: nameOf(config) };
    }),
  };
  const resolved: TaskSpec = {
    ...task,
    runtime: { case: 'container', value: container },
    networks: task.networks.map((one) => ({ ...one, target: networkIds.get(one.target) ?? one.target })),
  };
  const kept = undo.move();
  const service = create(ServiceSchema, { spec: { ...spec, task: resolved } });
  return { service, [Symbol.asyncDispose]: () => kept.disposeAsync() };
}

/**
 * Ignores the failure to remove a secret or config. That fails while a leftover job still uses it, and it is then
 * removed later, with the stack.
 */
function ignoringFailure(call: Promise<unknown>): Promise<void> {
  return call.then(
    () => undefined,
    () => undefined,
  );
}
