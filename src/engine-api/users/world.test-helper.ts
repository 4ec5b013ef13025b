import {
  create,
  Logs,
  TaskSchema,
  timestampFromMs,
  Tunnels,
  UserSchema,
  type UserGrant,
  type TaskState,
} from '../../api/index.js';
import { NEVER, SILENT_LOGGER } from '../../base/index.js';
import { LONE_LEADER_STATUS } from '../../consensus/group/index.js';
import { ServedSwarm } from '../../dashboard/served-swarm.test-helper.js';
import { readLog } from '../../features/audit/manager/index.js';
import { ManagerUsers } from '../../features/users/manager/index.js';
import { ensureUserCa, putUser } from '../../features/users/manager/records.js';
import { WEB_CRYPTO } from '../../platform/crypto/crypto.js';
import { bindService, createClient, LocalChannel, type BoundService } from '../../rpc/index.js';
import { SeededRandom, SimDisk } from '../../sim/index.js';
import { by } from '../../store/index.js';
import { isPassOn, Router, type Route } from '../http/index.js';
import { engineRoutes, type MachineEngine } from '../routes/index.js';
import { RoutesWorld, wholeBody } from '../routes/world.test-helper.js';
import { UserApi } from './user-api.js';

const VERSIONS = { apiVersion: '1.51', minApiVersion: '1.24', productVersion: '1' };

export const inStack = (stack: string): Record<string, string> => ({ 'com.docker.stack.namespace': stack });

/** Engine API and dashboard over one store. Each role has a user of the same name; `deploy` has the stack `shop`. */
export class UserWorld extends ServedSwarm {
  readonly disk = new SimDisk();
  readonly routes: readonly Route[];
  /** Requests that reached the engine of the machine, or an agent. */
  readonly reached: string[] = [];
  /** The services of the control socket. */
  offered: readonly BoundService[] = [];
  readonly #random = new SeededRandom(3);
  readonly #api: UserApi;
  override readonly users = new ManagerUsers({
    stateDir: '/state',
    disk: this.disk,
    store: this.swarm.store,
    clock: this.clock,
    random: this.#random,
    log: SILENT_LOGGER,
    crypto: WEB_CRYPTO,
    group: { status: () => LONE_LEADER_STATUS, subscribe: () => ({ [Symbol.dispose]: () => undefined }) },
    network: undefined as never,
    security: { current: () => ({ peer: undefined }) } as never,
    connect: () => (this.offered.length === 0 ? this.swarm.channel : new LocalChannel(this.offered, () => undefined)),
    offered: () => this.offered,
  });

  private constructor() {
    super();
    const { context: base, events } = new RoutesWorld(this.#machine());
    const [{ store }, agents] = [this.swarm, this.#agents()];
    const clients = {
      control: this.manager.control,
      logs: createClient(Logs, agents),
      tunnels: createClient(Tunnels, agents),
    };
    const node = { ...base.node, store: () => store, manager: () => ({ ...base.node.manager(), ...clients, store }) };
    const context = { ...base, node, clock: this.clock };
    this.routes = engineRoutes(context, events);
    const router = new Router(VERSIONS, { log: SILENT_LOGGER, routes: this.routes });
    this.#api = new UserApi(VERSIONS, { context, events, router, users: () => this.users });
  }

  static async start(): Promise<UserWorld> {
    const world = new UserWorld();
    await world.disk.makeDirectory('/state', 0o700);
    await world.setUser('view');
    await world.setUser('admin');
    await world.setUser('deploy', { stacks: ['shop'], ports: ['8000-8099'], networks: ['proxy'] });
    return world;
  }

  async setUser(role: string, grant: Partial<Omit<UserGrant, '$typeName'>> = {}): Promise<void> {
    const expires = timestampFromMs(this.clock.nowMs() + 3_600_000);
    await this.swarm.store.update((tx) => {
      ensureUserCa(tx, this.#random, { cert: '', key: '' });
      putUser(tx, this.#random, create(UserSchema, { name: role, role, grant, fingerprint: role, expires }));
    });
  }

  /** @param user undefined for a client without a certificate. */
  async ask(user: string | undefined, target: string, sent: object = {}): Promise<{ status: number; text: string }> {
    const [method = '', path = '', query] = target.split(/[ ?]/);
    const send = async () => {
      const answer = await this.#api.handle({
        method,
        path,
        query: new URLSearchParams(query),
        headers: new Map([['content-type', 'application/json']]),
        body: async () => Buffer.from(JSON.stringify(sent)),
        chunks: () => ReadableStream.from([]),
        signal: NEVER,
        peer: {
          address: '192.0.2.9',
          closeWith: () => undefined,
          ...(user && { certificate: { name: user, fingerprint: user } }),
        },
      });
      if (!isPassOn(answer)) return { status: answer.status, text: String((await wholeBody(answer.body)).bytes) };
      this.reached.push(path);
      return { status: 200, text: '' };
    };
    let isDone = false;
    const reply = send().finally(() => (isDone = true));
    await this.clock.runUntil(() => isDone, 60_000);
    return reply;
  }

  /** Creates an object as an admin, and returns its id. */
  async make(kind: string, spec: object): Promise<string> {
    const { status, text } = await this.ask('admin', `POST /${kind}/create`, spec);
    if (status !== 201) throw new Error(text);
    return Object.values(JSON.parse(text) as Record<string, string>)[0] ?? '';
  }

  /** Gives the service a task in slot 1, whose id is the service's name with `-task`. */
  async runTask(name: string, state?: TaskState): Promise<void> {
    const [service] = this.swarm.store.view((tx) => tx.find('service', by.name(name)));
    const { task: spec, annotations: serviceAnnotations } = service?.spec ?? {};
    await this.swarm.put(
      'task',
      create(TaskSchema, {
        id: `${name}-task`,
        serviceId: service?.id ?? '',
        slot: 1n,
        spec,
        serviceAnnotations,
        ...(state && { status: { state } }),
      }),
    );
  }

  logIn(user: string): Promise<string> {
    return this.enterWith({
      name: user,
      role: 'view',
      forMs: 3_600_000,
      pass: this.users.passes.admit(user, undefined),
    });
  }

  async audit(user: string): Promise<readonly string[]> {
    await this.users.audit.flush();
    const { entries } = await readLog({ stateDir: '/state', disk: this.disk }, { user }, NEVER);
    return entries.map(({ action, object, result }) => `${action} ${object}: ${result.split(':')[0]}`);
  }

  #machine(): MachineEngine {
    return {
      apiVersion: async () => '1.51',
      greet: async () => ({ builderVersion: '2', isExperimental: false }),
      json: async <T>({ path }: { readonly path: string }) => {
        this.reached.push(path);
        return (path === '/version' ? { ApiVersion: '1.51', MinAPIVersion: '1.24' } : []) as T;
      },
      stream: async ({ path }) => {
        this.reached.push(path);
        return ReadableStream.from([]);
      },
    };
  }

  #agents(): LocalChannel {
    const line = { stream: 1, data: Buffer.from('hello'), attrs: [{ key: 'MODE', value: 'MARKER-attribute' }] };
    const open = () => {
      this.reached.push('agent');
      return ReadableStream.from([{ part: { case: 'ready', value: { answer: '{}' } } } as const]);
    };
    const logs = bindService(Logs, {
      subscribeLogs: ({ selector }) =>
        ReadableStream.from([{ messages: [{ ...line, context: { serviceId: selector?.serviceIds[0] ?? '' } }] }]),
    });
    return new LocalChannel([logs, bindService(Tunnels, { open })], () => undefined);
  }
}
