import {
  Control,
  create,
  plainNotice,
  StackItemSchema,
  warningInLine,
  warningNotice,
  type NetworkAttachmentConfig,
  type Notice,
  type ServiceSpec,
  type StackItem,
} from '../../api/index.js';
import { Code, oneLine, refusal, SILENT_LOGGER, SwarmError, type Random } from '../../base/index.js';
import type { Connection } from '../../features/connection.js';
import { stackSurroundings, storeOf } from '../../features/deployments/client/index.js';
import { withExactImages, type FindImage } from '../../features/images/client/stack-images.js';
import { PUBLISH_LABEL } from '../../features/ports/model/index.js';
import { unknownNameWarnings } from '../../features/start-order/model/index.js';
import { controlService } from '../../manager/control-api/index.js';
import type { RunDocker } from '../../platform/docker-command/run-docker.js';
import { createClient, LocalChannel, type RpcClient } from '../../rpc/index.js';
import type { MemoryStore } from '../../store/index.js';
import type { NoteWriter } from '../text/submit-notes.js';
import { askingForNetworks } from './stored-networks.js';
import { translatorEngine } from './translator-engine.js';

/** No registry is asked, so new image names get no digest. */
const FIND_NOTHING: FindImage = async () => ({ policy: 'keep', answer: { kind: 'unasked' } });

export interface StackSource {
  readonly stack: string;
  /** Flags and standard input of `docker stack deploy`. */
  readonly flags: readonly string[];
  readonly input?: string;
}

export interface StackFileDeps {
  readonly docker: RunDocker;
  readonly files: { readonly random: Random };
  readonly version: string;
}

export interface ReadStack {
  readonly items: readonly StackItem[];
  /** What the docker command has warned of, and remarks about images. */
  readonly messages: readonly Notice[];
}

/**
 * Turns a stack file into specs: `docker stack deploy` deploys it to an Engine API that only takes notes. So the file
 * means exactly what it means to the installed docker command. Only its choice of images is replaced.
 */
export async function readStackFile(
  connection: Connection,
  { stack, flags, input }: StackSource,
  deps: StackFileDeps,
  writer: NoteWriter,
): Promise<ReadStack> {
  const { clock, signal } = connection;
  const { random } = deps.files;
  const items: StackItem[] = [];
  const swarm = await stackSurroundings(connection, stack);
  const store = storeOf(connection, swarm);
  const engine = translatorEngine(notingControl(connection, store, random, items), {
    clock,
    random,
    version: deps.version,
  });
  const api = await askingForNetworks(engine, store, stack);
  const command = ['stack', 'deploy', '--resolve-image', 'never'];
  const run = (...more: readonly string[]) =>
    deps.docker(api, [...command, ...more, ...flags, '--', stack], signal, input);
  const first = await run('--detach');
  // Earlier docker commands never wait, and lack the flag.
  const { code, err } = first.code !== 0 && first.err.includes('unknown flag: --detach') ? await run() : first;
  const messages = messagesIn(err, items);
  if (code === 0) {
    const exact = await withExactImages(items, swarm.services, { find: FIND_NOTHING, command: writer.command });
    return { items: exact.items, messages: [...messages.map(noticeOfDocker), ...exact.messages] };
  }
  // It gives its reason last.
  for (const line of messages.slice(0, -1)) await writer.note(line);
  throw refusal(`docker stack deploy: ${messages.at(-1) ?? 'it failed without a reason'}`);
}

/** Answers from a copy of the swarm. Only what services will refer to is created there. */
function notingControl(
  connection: Connection,
  store: MemoryStore,
  random: Random,
  items: StackItem[],
): RpcClient<typeof Control> {
  const refuse = (): never => {
    throw new SwarmError(Code.UNIMPLEMENTED, 'a copy of the swarm has no certificates');
  };
  const security = { newJoinToken: refuse, newUnlockKey: refuse, desiredRootCa: refuse };
  const context = { store, clock: connection.clock, random, log: SILENT_LOGGER, security };
  const service = controlService({ ...context, secretDrivers: { exists: async () => true } });
  const copy = createClient(Control, new LocalChannel([service], () => undefined));
  const newNetworks = new Map<string, string>();
  const note = async (object: object): Promise<never> => {
    items.push(create(StackItemSchema, { object } as StackItem));
    return {} as never;
  };
  const noteService = (spec: ServiceSpec): Promise<never> =>
    note({ case: 'service', value: withNetworkNames(spec, newNetworks) });
  return {
    ...copy,
    // The copy begins with the configs of the stack. The docker command asks for others by their names.
    listConfigs: async (request, call) => {
      const { configs } = await connection.control.listConfigs(request, connection.call);
      await store.update((tx) => {
        for (const config of configs) if (tx.get('config', config.id) === undefined) tx.create('config', config);
      });
      return copy.listConfigs(request, call);
    },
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
    updateService: ({ spec }) => noteService(spec as ServiceSpec),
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

function messagesIn(err: string, items: readonly StackItem[]): readonly string[] {
  // The copy lacks the new services. The plan names those that are really missing.
  const mistaken = new Set(
    items.flatMap(({ object }) =>
      object.case === 'service' ? unknownNameWarnings(object.value, () => undefined) : [],
    ),
  );
  return [...new Set(err.split('\n').filter((line) => line !== '' && !mistaken.has(line)))]
    .map(oneLine)
    .flatMap(withPortRemedy);
}

/** The docker command marks its warnings only by their first word. */
function noticeOfDocker(line: string): Notice {
  const warning = warningInLine(line);
  return warning === undefined ? plainNotice(line) : warningNotice(warning);
}

/** The docker command drops the address of a port, so managers never see it. */
function withPortRemedy(line: string): readonly string[] {
  if (!line.includes('ignoring IP-address')) return [line];
  return [line, `to publish on that address only, move the entry from "ports" to the container label ${PUBLISH_LABEL}`];
}
