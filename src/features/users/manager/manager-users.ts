import {
  Audit,
  Control,
  create,
  Tunnels,
  UserAccess,
  UserChangeSchema,
  Users,
  type CheckUserRequest,
  type Finding,
  type ManagerListeners,
  type ReadAuditRequest,
  type UserChange,
} from '../../../api/index.js';
import {
  AsyncQueue,
  canceled,
  isUnspecifiedHost,
  joinHostPort,
  splitHostPort,
  type Component,
  type Disk,
  type Logger,
} from '../../../base/index.js';
import type { CertifiedKey } from '../../../ca/index.js';
import { bindService, createClient, type BoundService, type PeerIdentity, type RpcClient } from '../../../rpc/index.js';
import {
  auditedService,
  AuditLog,
  newest,
  objectName,
  readLog,
  SOCKET_USER,
  type AuditObserver,
} from '../../audit/manager/index.js';
import { USER_KIND } from '../model/user-records.js';
import { askManagers, type AskDeps } from './ask-managers.js';
import { Guard } from './guard.js';
import { adminService, guardedServices } from './guarded-services.js';
import { Passes, type Pass } from './passes.js';
import { recordName, userCa, usersIn } from './records.js';
import { addUser, noSuchUser, renewUser, updateUser, type ChangeDeps } from './user-changes.js';
import { userFindings } from './user-findings.js';

/** How long a change of a user waits for a manager that may be down. */
const PROPAGATE_TIMEOUT_MS = 5_000;

/** A manager may have to search all of its files. */
const READ_TIMEOUT_MS = 20_000;

/** The most revoked users whose commands are waiting to be killed. */
const REVOKED_MAX = 1_024;

export interface ManagerUsersDeps extends AskDeps, ChangeDeps, AuditObserver {
  readonly stateDir: string;
  readonly disk: Disk;
  readonly log: Logger;
  readonly listeners?: ManagerListeners | undefined;
  /** What this manager offers to its own machine, without the audit log. */
  readonly offered: () => readonly BoundService[];
}

/** A client that asks the Engine API for the control socket's services. */
export interface ControlClient {
  /** Undefined for clients of `--engine-api`. */
  readonly pass: Pass | undefined;
  readonly address: string;
}

interface ControlOffer {
  readonly services: readonly BoundService[];
  /** The identity under which the calls run. */
  readonly peer: PeerIdentity;
  /** Aborts when the connection has to end. */
  readonly signal: AbortSignal;
}

type Change = Pick<CheckUserRequest, 'version' | 'removedId'>;

/**
 * The part of a manager that serves users: their authentication, the audit log, and the services of `swarmctl user`.
 */
export class ManagerUsers implements Component {
  readonly passes: Passes;
  readonly audit: AuditLog;
  readonly #deps: ManagerUsersDeps;
  readonly #life = new AbortController();
  readonly #revoked = new AsyncQueue<Pass>(REVOKED_MAX);

  constructor(deps: ManagerUsersDeps) {
    this.#deps = deps;
    this.passes = new Passes({ ...deps, onRevoked: (pass) => this.#revoked.push(pass) });
    this.audit = new AuditLog(deps.stateDir, { ...deps, isOn: () => deps.store.view(userCa) !== undefined });
  }

  /** The CA of the users' certificates. Undefined until the first user is added. */
  ca(): CertifiedKey | undefined {
    return this.#deps.store.view(userCa);
  }

  guard(pass: Pass): Guard {
    return new Guard(pass, { control: this.#control(), store: this.#deps.store });
  }

  /** The services that this client may use. */
  controlFor({ pass, address }: ControlClient): ControlOffer {
    const { store, security } = this.#deps;
    const auditee = { user: pass?.user.name ?? SOCKET_USER, address, role: pass?.user.role };
    return {
      services: this.#servicesFor(pass, address).map((bound) => auditedService(bound, this.audit, store, auditee)),
      peer: security.current().peer,
      signal: (pass ?? this.#life).signal,
    };
  }

  nameOf(id: string): string {
    return this.#deps.store.view((tx) => objectName(tx, id));
  }

  findings(): readonly Finding[] {
    return this.#deps.store.view((tx) => userFindings(tx, this.#deps.clock.nowMs()));
  }

  async run(signal: AbortSignal): Promise<void> {
    await this.#killRevokedCommands(signal).catch((error: unknown) => {
      if (!signal.aborted) throw error;
    });
    this.#life.abort(canceled('the manager'));
    this.passes[Symbol.dispose]();
    await this.audit.close();
  }

  services(): readonly BoundService[] {
    const deps = this.#deps;
    const propagate = (change: UserChange, signal: AbortSignal): Promise<UserChange> =>
      this.#propagate(change, { version: deps.store.version, removedId: '' }, signal);
    return [
      bindService(Users, {
        addUser: async (request, { signal }) => propagate(await addUser(request, deps), signal),
        updateUser: async (request, { signal }) => propagate(await updateUser(request, deps), signal),
        renewUser: async (request, { signal }) => propagate(await renewUser(request, deps), signal),
      }),
      bindService(UserAccess, {
        listUsers: async (_request, { signal }) => {
          const { resources } = await this.#control().listResources({ filters: { kind: USER_KIND.name } }, { signal });
          return { users: usersIn(resources) };
        },
        removeUser: ({ name }, { signal }) => this.#remove(name, signal),
        checkRemoval: async () => ({}),
        checkUser: async (change, { signal }) => {
          await this.#applied(change, signal);
          this.passes.review();
          return { address: deps.listeners?.users ?? '' };
        },
      }),
      bindService(Audit, {
        readAudit: (request, { signal }) =>
          request.askMembers ? this.#readAll(request, signal) : this.#read(request, signal),
      }),
    ];
  }

  async #killRevokedCommands(signal: AbortSignal): Promise<void> {
    for await (const { commands } of this.#revoked.iterate(signal)) {
      await commands.kill({ ...this.#deps, tunnels: createClient(Tunnels, this.#deps.connect()) }, signal);
    }
  }

  #servicesFor(pass: Pass | undefined, address: string): readonly BoundService[] {
    const offered = this.#deps.offered();
    if (pass === undefined) return offered;
    const { name: user, role } = pass.user;
    if (role === 'admin') return offered.map((bound) => adminService(pass, bound));
    return guardedServices(offered, this.guard(pass), {
      channel: this.#deps.connect(),
      planRefused: (object, reason) => this.audit.refused({ user, address, action: 'stack plan', object }, reason),
    });
  }

  /** A client of the Control service. It is SwarmKit's own API, so it works with stock leaders too. */
  #control(): RpcClient<typeof Control> {
    return createClient(Control, this.#deps.connect());
  }

  async #remove(name: string, signal: AbortSignal): Promise<UserChange> {
    const control = this.#control();
    const [record] = (await control.listResources({ filters: { names: [recordName(name)] } }, { signal })).resources;
    if (record === undefined) throw noSuchUser(name);
    await control.removeResource({ resourceId: record.id }, { signal });
    const change = { version: record.meta?.version?.index ?? 0n, removedId: record.id };
    return this.#propagate(create(UserChangeSchema), change, signal);
  }

  async #propagate(done: UserChange, change: Change, signal: AbortSignal): Promise<UserChange> {
    const { answers, warnings } = await askManagers(
      this.#deps,
      {
        timeoutMs: PROPAGATE_TIMEOUT_MS,
        ifSilent: 'it may apply the previous permissions for a minute',
        ask: async (channel, call, { addr }) => {
          const { address } = await createClient(UserAccess, channel).checkUser(change, call);
          if (address === '') return [];
          const { host, port } = splitHostPort(address);
          return [joinHostPort(isUnspecifiedHost(host) ? splitHostPort(addr).host : host, port)];
        },
      },
      signal,
    );
    return { ...done, addresses: answers.flat().sort(), warnings: [...done.warnings, ...warnings] };
  }

  async #applied({ version, removedId }: Change, signal: AbortSignal): Promise<void> {
    const { store } = this.#deps;
    using commits = store.watch({ tables: ['resource'] });
    while (store.version < version || store.view((tx) => tx.get('resource', removedId))) await commits.next(signal);
  }

  async #read(request: ReadAuditRequest, signal: AbortSignal) {
    const failure = await this.audit.flush();
    const warnings = failure === undefined ? [] : [`cannot write its audit log: ${failure}`];
    return { ...(await readLog(this.#deps, request, signal)), warnings };
  }

  async #readAll(request: ReadAuditRequest, signal: AbortSignal) {
    if (!this.audit.isOn) return { warnings: ['the audit log begins with the first user: swarmctl user add'] };
    const { answers, warnings } = await askManagers(
      this.#deps,
      {
        timeoutMs: READ_TIMEOUT_MS,
        ifSilent: 'its entries are missing',
        ask: async (channel, call, { name }) => {
          const own = await createClient(Audit, channel).readAudit({ ...request, askMembers: false }, call);
          return {
            entries: own.entries.map((entry) => ({ ...entry, manager: name })),
            hasMore: own.hasMore,
            warnings: own.warnings.map((text) => `manager ${name} ${text}`),
          };
        },
      },
      signal,
    );
    return { ...newest(answers), warnings: [...warnings, ...answers.flatMap((answer) => answer.warnings)] };
  }
}
