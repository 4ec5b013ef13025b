import {
  containerOfSpec,
  Control,
  create,
  isSwarmImage,
  StackItemSchema,
  type NetworkAttachmentConfig,
  type Service,
  type ServiceSpec,
  type StackItem,
} from '../../../api/index.js';
import { Code, SILENT_LOGGER, SwarmError, refusal, type Random } from '../../../base/index.js';
import { PUBLISH_LABEL } from '../../../features/ports/model/index.js';
import { unknownNameWarnings } from '../../../features/start-order/model/index.js';
import { controlService } from '../../../manager/control-api/index.js';
import { createClient, LocalChannel, type RpcClient } from '../../../rpc/index.js';
import type { RunDocker } from '../compose/docker-command.js';
import type { ImageSource } from '../program.js';
import { oneLine } from '../render/text.js';
import type { Session } from '../session.js';
import { stackSurroundings, storeOf } from './swarm-copy.js';
import { translatorEngine } from './translator-engine.js';

/** The docker command's warning about an image that it found in no registry. */
const NO_DIGEST = /image (\S+) could not be accessed on a registry[^]*?versions of the image\./g;

export interface StackSource {
  readonly stack: string;
  /** Flags and standard input of `docker stack deploy`. */
  readonly flags: readonly string[];
  readonly input?: string;
  /** Looks up the digests of new images. Without it, they get none. */
  readonly engine?: ImageSource | undefined;
}

export interface ReadStack {
  readonly items: readonly StackItem[];
  /** What the docker command has warned of. */
  readonly messages: readonly string[];
}

/**
 * Turns a stack file into specs: `docker stack deploy` deploys it to an Engine API that only takes notes. So the file
 * means exactly what it means to the installed docker command.
 */
export async function readStackFile(
  session: Session,
  { stack, flags, input, engine }: StackSource,
  deps: { readonly docker: RunDocker; readonly files: { readonly random: Random }; readonly version: string },
): Promise<ReadStack> {
  const { clock, signal } = session;
  const { random } = deps.files;
  const items: StackItem[] = [];
  const control = await notingControl(session, stack, random, items);
  const api = translatorEngine(control, engine, { clock, random, version: deps.version });
  // As under Compose, a tag that has moved in its registry replaces no task.
  const command = ['stack', 'deploy', '--resolve-image', engine === undefined ? 'never' : 'changed'];
  const run = (...more: readonly string[]) =>
    deps.docker(api, [...command, ...more, ...flags, '--', stack], signal, input);
  const first = await run('--detach');
  // Earlier docker commands never wait, and lack the flag.
  const { code, err } = first.code !== 0 && first.err.includes('unknown flag: --detach') ? await run() : first;
  const messages = messagesIn(err, items);
  if (code === 0) return { items, messages };
  // It gives its reason last.
  for (const line of messages.slice(0, -1)) await session.note(line);
  throw refusal(`docker stack deploy: ${messages.at(-1) ?? 'it failed without a reason'}`);
}

/** Answers from a copy of the swarm. Only what services will refer to is created there. */
async function notingControl(
  session: Session,
  stack: string,
  random: Random,
  items: StackItem[],
): Promise<RpcClient<typeof Control>> {
  const store = storeOf(session, await stackSurroundings(session, stack));
  const refuse = (): never => {
    throw new SwarmError(Code.UNIMPLEMENTED, 'a copy of the swarm has no certificates');
  };
  const security = { newJoinToken: refuse, newUnlockKey: refuse, desiredRootCa: refuse };
  const context = { store, clock: session.clock, random, log: SILENT_LOGGER, security };
  const service = controlService({ ...context, secretDrivers: { exists: async () => true } });
  const copy = createClient(Control, new LocalChannel([service], () => undefined));
  const newNetworks = new Map<string, string>();
  const note = async (object: object): Promise<never> => {
    items.push(create(StackItemSchema, { object } as StackItem));
    return {} as never;
  };
  const noteService = (spec: ServiceSpec, old?: Service): Promise<never> =>
    note({ case: 'service', value: withPlatformsOf(old, withNetworkNames(spec, newNetworks)) });
  return {
    ...copy,
    createNetwork: async (request, call) => {
      const reply = await copy.createNetwork(request, call);
      newNetworks.set(reply.network?.id ?? '', request.spec?.annotations?.name ?? '');
      return note({ case: 'network', value: request.spec }).then(() => reply);
    },
    createSecret: (request, call) =>
      note({ case: 'secret', value: request.spec }).then(() => copy.createSecret(request, call)),
    createConfig: (request, call) =>
      note({ case: 'config', value: request.spec }).then(() => copy.createConfig(request, call)),
    updateSecret: ({ spec }) => note({ case: 'secret', value: spec }),
    updateConfig: ({ spec }) => note({ case: 'config', value: spec }),
    createService: ({ spec }) => noteService(spec as ServiceSpec),
    updateService: ({ serviceId = '', spec }) =>
      noteService(
        spec as ServiceSpec,
        store.view((tx) => tx.get('service', serviceId)),
      ),
  };
}

/** The ids of new networks exist only in the copy. */
function withNetworkNames(spec: ServiceSpec, names: ReadonlyMap<string, string>): ServiceSpec {
  const named = (networks: readonly NetworkAttachmentConfig[]): NetworkAttachmentConfig[] =>
    networks.map((one) => ({ ...one, target: names.get(one.target) ?? one.target }));
  return {
    ...spec,
    networks: named(spec.networks),
    task: spec.task && { ...spec.task, networks: named(spec.task.networks) },
  };
}

/** The docker command learns an image's platforms only together with its digest, and forgets them in the next deployment. */
function withPlatformsOf(old: Service | undefined, spec: ServiceSpec): ServiceSpec {
  const { task } = spec;
  const before = old?.spec?.task;
  if (task?.placement?.platforms.length !== 0 || containerOfSpec(task)?.image !== containerOfSpec(before)?.image)
    return spec;
  return {
    ...spec,
    task: { ...task, placement: { ...task.placement, platforms: before?.placement?.platforms ?? [] } },
  };
}

function messagesIn(err: string, items: readonly StackItem[]): readonly string[] {
  const text = err.replaceAll(NO_DIGEST, (_warning, image: string) =>
    isSwarmImage(image) ? '' : `warning: no registry gave the digest of ${image}: nodes may run different versions`,
  );
  // The copy lacks the new services. The plan names those that are really missing.
  const mistaken = new Set(
    items.flatMap(({ object }) =>
      object.case === 'service' ? unknownNameWarnings(object.value, () => undefined) : [],
    ),
  );
  return [...new Set(text.split('\n').filter((line) => line !== '' && !mistaken.has(line)))]
    .map(oneLine)
    .flatMap(withPortRemedy);
}

/** The docker command drops the address of a port, so managers never see it. */
function withPortRemedy(line: string): readonly string[] {
  if (!line.includes('ignoring IP-address')) return [line];
  return [line, `to publish on that address only, move the entry from "ports" to the container label ${PUBLISH_LABEL}`];
}
