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
import { withCopied } from '../model/builds.js';
import { withImages } from '../model/stack-file.js';
import { swarmName } from '../model/swarm-names.js';
import { ComposeCli, type ProjectFlags } from './compose-cli.js';
import type { ComposeDeps } from './deps.js';
import { ImageFinder } from './image-finder.js';
import { canCopy } from './image-sources.js';
import { buildImages, deliverableOf, deliverImages, namesOf } from './images.js';
import { prepare } from './prepare.js';
import { bindFolders } from './project-folders.js';
import { projectItems } from './project-items.js';
import { openToolchain } from './toolchain.js';

/** For the removal of what was made for one run, which an interrupt must not cut short. */
const UNINTERRUPTED = { signal: NEVER, timeoutMs: 30_000 };

interface Wanted extends ProjectFlags {
  readonly stack: string;
  readonly name: string;
  /** The services that the stack has. */
  readonly deployed: readonly Service[];
}

/** A service that exists only in this program, with the secrets and configs that were made for it. */
export interface InactiveService extends AsyncDisposable {
  readonly service: Service;
}

/**
 * Builds a service of the project in this folder whose profile was not deployed. The stack gets neither the service nor
 * a revision. Undefined if there is no such service, or if the project is not that of the stack.
 */
export async function openInactive(
  deps: ComposeDeps,
  { name, deployed, ...flags }: Wanted,
): Promise<InactiveService | undefined> {
  const { connection, machine, report } = deps;
  const { stack } = flags;
  using toolchain = await openToolchain(deps).catch(() => undefined);
  if (toolchain === undefined) return undefined;
  const compose = await ComposeCli.open(toolchain, { ...flags, profile: ['*'] });
  const all = await compose.allServices().catch((error: unknown): readonly string[] => {
    if (flags.file?.length) throw error;
    return [];
  });
  if (!all.includes(swarmName(name)) || !deployed.some((one) => all.includes(nameOf(one).slice(stack.length + 1))))
    return undefined;
  await report({ kind: 'inactive-service', service: `${stack}_${name}`, directory: compose.invocation.directory });
  const tools = { ...toolchain, compose, only: name, isPreview: (await readPreview(connection, stack)) !== undefined };
  const first = await prepare(tools);
  if (first.conflict !== undefined) throw refusal(first.conflict);
  // No plan names a push here, so there is none while copies serve.
  const copied = canCopy(tools, first.site) ? [swarmName(name)] : [];
  const source = { ...first, written: withCopied(first.written, copied), project: withCopied(first.project, copied) };
  const built = await buildImages(tools, source);
  const prepared = built.size > 0 ? await prepare(tools, source, built) : first;
  const { site, claims, directories } = prepared;
  const images = namesOf(built);
  const finder = new ImageFinder(tools, prepared, { built: images, isPlan: false });
  await deliverImages(tools, { stack, images: deliverableOf(built), steps: [], site }, finder);
  const file = withImages(prepared.file, images);
  const { items } = await projectItems(tools, { stack, file, site, find: finder.find, loginFor: undefined });
  for (const path of directories) toolchain.docker.makeDirectory(path);
  await bindFolders(tools, prepared.folders.bound, site);
  for (const [volume, nodeId] of claims) {
    await connection.data.assignData({ volumes: [volume], nodeId, keepOutdated: true }, connection.call);
  }
  return made(connection, items, { stack, prefix: `${stack}_run-${newId(machine.files.random).slice(0, 8)}` });
}

/** The leader fills in the ids only for a deployment. Networks stay in the stack, as under Compose. */
async function made(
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
    // A copy under another name has today's content, and changes no service that uses the original.
    const annotations = { name: `${prefix}-${at}`, labels: { [NAMESPACE_LABEL]: stack } };
    if (object.case === 'service') spec = object.value;
    else if (object.case === 'network' && !networkIds.has(name)) {
      networkIds.set(name, (await control.createNetwork({ spec: object.value }, call)).network?.id ?? '');
    } else if (object.case === 'secret') {
      const { data, templating, driver } = object.value;
      const { secret } = await control.createSecret({ spec: { data, templating, driver, annotations } }, UNINTERRUPTED);
      if (secret === undefined) continue;
      known.secret.set(name, secret);
      undo.defer(() => removing(control.removeSecret({ secretId: secret.id }, UNINTERRUPTED)));
    } else if (object.case === 'config') {
      const { data, templating } = object.value;
      const { config } = await control.createConfig({ spec: { data, templating, annotations } }, UNINTERRUPTED);
      if (config === undefined) continue;
      known.config.set(name, config);
      undo.defer(() => removing(control.removeConfig({ configId: config.id }, UNINTERRUPTED)));
    }
  }
  const [task, given] = [spec?.task, containerOfSpec(spec?.task)];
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

/** What a job that was left behind still uses goes with the stack. */
function removing(call: Promise<unknown>): Promise<void> {
  return call.then(
    () => undefined,
    () => undefined,
  );
}
