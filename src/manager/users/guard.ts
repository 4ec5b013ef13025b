import { granted, hasRole, type Annotations, type Control, type User } from '../../api/index.js';
import type { CallOptions, RpcClient } from '../../rpc/index.js';
import type { Objects, Store } from '../../store/index.js';
import { REVISION_KIND } from '../automation/index.js';
import { judgeStored, judgeTask } from './judge.js';
import { factsIn, isOwn, ownerOf, type Asker, type Facts, type JudgedTable, type NamedTable } from './ownership.js';
import type { Pass } from './passes.js';
import { needsRole, notGranted, refusal } from './refusal.js';

interface Swarm {
  readonly control: RpcClient<typeof Control>;
  readonly store: Pick<Store, 'view'>;
}

/** Decides for one user with the role view or deploy. */
export class Guard {
  constructor(
    readonly pass: Pass,
    readonly swarm: Swarm,
  ) {}

  get user(): User {
    return this.pass.user;
  }

  /** A follower may not yet have what the client has just created, so a refusal counts only with the leader's objects. */
  async allow(judge: (asker: Asker) => void, call: CallOptions): Promise<void> {
    const { user, signal } = this.pass;
    const { control, store } = this.swarm;
    if (!hasRole(user, 'deploy')) throw needsRole(user, 'changing or entering anything', 'deploy');
    try {
      store.view((tx) => judge({ user, facts: factsIn(tx) }));
    } catch {
      const lists = await leadersObjects(control, call);
      store.view((tx) => judge({ user, facts: withLists(factsIn(tx), lists) }));
    }
    signal.throwIfAborted();
  }

  allowStack(name: string): void {
    if (!granted(this.user, 'stacks').includes(name)) throw refusal(this.user, notGranted(this.user, 'stacks', name));
  }

  allowService(id: string, call: CallOptions): Promise<void> {
    return this.allow((asker) => judgeStored(asker, 'service', id), call);
  }

  allowTask(id: string, call: CallOptions): Promise<void> {
    return this.allow((asker) => judgeTask(asker, id), call);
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

type Lists = { readonly [T in JudgedTable]?: readonly Objects[T][] };

async function leadersObjects(control: Swarm['control'], call: CallOptions): Promise<Lists> {
  const [{ services }, { networks }, { secrets }, { configs }, { resources }] = await Promise.all([
    control.listServices({}, call),
    control.listNetworks({}, call),
    control.listSecrets({}, call),
    control.listConfigs({}, call),
    control.listResources({ filters: { kind: REVISION_KIND } }, call),
  ]);
  return { service: services, network: networks, secret: secrets, config: configs, resource: resources };
}

function withLists(local: Facts, lists: Lists): Facts {
  const all = <T extends JudgedTable>(table: T): readonly Objects[T][] => lists[table] ?? local.all(table);
  return {
    all,
    get: ((table: JudgedTable, id: string) => all(table).find((object) => object.id === id)) as Facts['get'],
    named: <T extends NamedTable>(table: T, name: string) =>
      all(table).find(({ spec }) => spec?.annotations?.name.toLowerCase() === name.toLowerCase()),
  };
}
