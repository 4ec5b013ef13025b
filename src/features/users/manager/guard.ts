import type { Annotations, Control, User } from '../../../api/index.js';
import type { CallOptions, RpcClient } from '../../../rpc/index.js';
import type { Objects, Store } from '../../../store/index.js';
import { REVISION_KIND } from '../../stacks/model/index.js';
import { granted, hasRole } from '../model/index.js';
import { judgeStored, judgeTask } from './judge.js';
import { factsIn, isOwn, ownerOf, type Requester, type Facts, type JudgedTable, type NamedTable } from './ownership.js';
import type { Pass } from './passes.js';
import { mayDeploy } from './preview-grants.js';
import { needsRole, notGranted, refusal } from './refusal.js';

interface Swarm {
  readonly control: RpcClient<typeof Control>;
  readonly store: Pick<Store, 'view'>;
}

/** Authorizes the calls of one user with the role view or deploy. */
export class Guard {
  constructor(
    readonly pass: Pass,
    readonly swarm: Swarm,
  ) {}

  get user(): User {
    return this.pass.user;
  }

  /**
   * Throws unless the check passes. This manager may not yet have what the client has just created. So after a refusal
   * it fetches the tables that the check has read from the leader, and checks again.
   */
  async allow(judge: (requester: Requester) => void, call: CallOptions): Promise<void> {
    const { user, signal } = this.pass;
    const { control, store } = this.swarm;
    if (!hasRole(user, 'deploy')) throw needsRole(user, 'changing or entering anything', 'deploy');
    const fetched = new Map<string, readonly Objects[JudgedTable][]>();
    for (;;) {
      const unconfirmed = new Map<string, Fetch>();
      try {
        store.view((tx) => judge({ user, facts: withFetched(factsIn(tx), fetched, unconfirmed) }));
        break;
      } catch (error) {
        if (unconfirmed.size === 0) throw error;
        await Promise.all([...unconfirmed].map(async ([key, fetch]) => fetched.set(key, await fetch(control, call))));
      }
    }
    signal.throwIfAborted();
  }

  mayDeploy(stack: string): boolean {
    return this.swarm.store.view((tx) => mayDeploy(tx, this.user, stack));
  }

  allowStack(name: string): void {
    if (!this.mayDeploy(name)) throw refusal(this.user, notGranted(this.user, 'stacks', name));
  }

  allowService(id: string, call: CallOptions): Promise<void> {
    return this.allow((requester) => judgeStored(requester, 'service', id), call);
  }

  allowTask(id: string, call: CallOptions): Promise<void> {
    return this.allow((requester) => judgeTask(requester, id), call);
  }

  owns(annotations: Annotations | undefined): boolean {
    const { user } = this;
    return (
      user.role === 'deploy' &&
      isOwn(
        user,
        this.swarm.store.view((tx) => ownerOf(factsIn(tx), annotations)),
      )
    );
  }

  ownsStack(name = ''): boolean {
    return this.user.role === 'deploy' && granted(this.user, 'stacks').includes(name);
  }

  ownsService(id: string): boolean {
    return this.owns(this.swarm.store.view((tx) => tx.get('service', id))?.spec?.annotations);
  }
}

type Fetch = (control: Swarm['control'], call: CallOptions) => Promise<readonly Objects[JudgedTable][]>;

const LEADERS_LISTS: { readonly [T in JudgedTable]?: Fetch } = {
  service: async (control, call) => (await control.listServices({}, call)).services,
  network: async (control, call) => (await control.listNetworks({}, call)).networks,
  secret: async (control, call) => (await control.listSecrets({}, call)).secrets,
  resource: async (control, call) =>
    (await control.listResources({ filters: { kind: REVISION_KIND } }, call)).resources,
};

/** Configs come with their data, so the leader is asked only for the one with this id or name. */
function leadersConfig(key: string): Fetch | undefined {
  const filters = { idPrefixes: [key], names: [key] };
  return key === '' ? undefined : async (control, call) => (await control.listConfigs({ filters }, call)).configs;
}

/**
 * Facts from the leader's objects where those were fetched, and otherwise from the local ones. Each local table that is
 * read is recorded in `unconfirmed`, with the way to fetch it.
 */
function withFetched(
  local: Facts,
  fetched: ReadonlyMap<string, readonly object[]>,
  unconfirmed: Map<string, Fetch>,
): Facts {
  const listOf = <T extends JudgedTable>(table: T, idOrName = ''): readonly Objects[T][] | undefined => {
    const key = table === 'config' ? `config ${idOrName}` : table;
    const fetch = table === 'config' ? leadersConfig(idOrName) : LEADERS_LISTS[table];
    if (fetch !== undefined && !fetched.has(key)) unconfirmed.set(key, fetch);
    return fetched.get(key) as readonly Objects[T][] | undefined;
  };
  return {
    adopted: (stack) => local.adopted(stack),
    proxy: () => local.proxy(),
    users: () => local.users(),
    enteredBy: (job) => local.enteredBy(job),
    stackOfVolume: (volume) => local.stackOfVolume(volume),
    all: (table) => listOf(table) ?? local.all(table),
    get: ((table: JudgedTable, id: string) => {
      const list = listOf(table, id);
      return list === undefined ? local.get(table, id) : list.find((object) => object.id === id);
    }) as Facts['get'],
    named: <T extends NamedTable>(table: T, name: string) => {
      const list = listOf(table, name);
      if (list === undefined) return local.named(table, name);
      return list.find(({ spec }) => spec?.annotations?.name.toLowerCase() === name.toLowerCase());
    },
  };
}
