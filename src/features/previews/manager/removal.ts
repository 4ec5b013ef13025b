import {
  Cleanup,
  Control,
  Data,
  isDown,
  isOnNode,
  NAMESPACE_LABEL,
  nodeName,
  stackOf,
  StoredLogs,
  type Node,
} from '../../../api/index.js';
import { Code, isSwarmError, pollUntil, refusal } from '../../../base/index.js';
import { createClient, type RpcChannel } from '../../../rpc/index.js';
import { hasAbility, SINCE_0_13 } from '../../../specs/abilities.js';
import { PREVIEW_LABEL } from '../../../specs/labels.js';
import { by, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import type { DataDeps } from '../../data/manager/deps.js';
import { askNodes, nodesIn } from '../../data/manager/stack-volumes.js';
import { FOLDER_KIND } from '../../folders/model/records.js';
import { DEPLOYMENT_KIND, REVISION_KIND } from '../../stacks/model/index.js';
import { putVariables, variableSources } from '../../variables/model/records.js';
import { objectsOf, STACK_TABLES, volumeRecordsOf, type StackTable } from '../model/objects.js';
import { prefixOf, previewNamed, previews } from '../model/records.js';

const TASKS_WAIT = { periodMs: 250, timeoutMs: 60_000 };

export interface RemovalDeps extends DataDeps {
  /** To this manager's own services, whose checks thus apply. */
  readonly connect: () => RpcChannel;
}

/** Removes all that it can reach, and throws unless that was all. The record goes last. */
export async function removePreview(stack: string, deps: RemovalDeps, signal: AbortSignal): Promise<void> {
  await new Removal(stack, deps, deps.connect(), signal).run();
}

class Removal {
  readonly #problems: string[] = [];

  constructor(
    private readonly stack: string,
    private readonly deps: RemovalDeps,
    private readonly channel: RpcChannel,
    private readonly signal: AbortSignal,
  ) {}

  async run(): Promise<void> {
    const { stack, deps, signal } = this;
    await this.#removeAll('service');
    const haveEnded = async () => this.#list((tx) => stoppingTasks(tx, stack)).length === 0 || undefined;
    if (!(await pollUntil(haveEnded, { clock: deps.clock, signal, ...TASKS_WAIT })))
      throw refusal('tasks are still stopping');
    await this.#forgetRecords();
    for (const table of STACK_TABLES) await this.#removeAll(table);
    // Other nodes get no tasks of previews.
    const nodes = this.#list((tx) => tx.find('node', by.all())).filter((node) => hasAbility(node, SINCE_0_13));
    this.#problems.push(...nodes.filter(isDown).map((node) => `node ${nodeName(node)} is down`));
    await this.#removeVolumes(nodes);
    await this.#removeLogsAndImages(nodes);
    if (this.#problems[0] !== undefined) throw refusal(this.#problems[0]);
    await this.#change((tx) => {
      if (STACK_TABLES.some((table) => objectsOf(tx, table, stack).length > 0)) throw refusal('it has new objects');
      previews.remove(tx, stack);
      deps.log.info({ stack }, 'removed a preview');
    });
  }

  /** A preview of which only nodes hold anything may be deployed again at any moment. Then nothing more is removed. */
  #isRemoving(tx: ReadTransaction): boolean {
    return previewNamed(tx, this.stack)?.isRemoving === true;
  }

  #list<T>(find: (tx: ReadTransaction) => readonly T[]): readonly T[] {
    return this.deps.store.view((tx) => (this.#isRemoving(tx) ? find(tx) : []));
  }

  async #change(write: (tx: WriteTransaction) => void): Promise<void> {
    await this.deps.store.update((tx) => this.#isRemoving(tx) && write(tx));
  }

  /** What one step cannot remove does not keep the others from their work. */
  async #attempt<T>(step: () => Promise<T>): Promise<T | undefined> {
    try {
      return this.deps.store.view((tx) => this.#isRemoving(tx)) ? await step() : undefined;
    } catch (error) {
      if (!isSwarmError(error) || this.signal.aborted) throw error;
      if (error.code !== Code.NOT_FOUND) this.#problems.push(error.message);
      return undefined;
    }
  }

  async #removeAll(table: StackTable): Promise<void> {
    const [control, call] = [createClient(Control, this.channel), { signal: this.signal }];
    const remove: Record<StackTable, (id: string) => Promise<unknown>> = {
      service: (serviceId) => control.removeService({ serviceId }, call),
      secret: (secretId) => control.removeSecret({ secretId }, call),
      config: (configId) => control.removeConfig({ configId }, call),
      network: (networkId) => control.removeNetwork({ networkId }, call),
    };
    for (const { id } of this.#list((tx) => objectsOf(tx, table, this.stack)))
      await this.#attempt(() => remove[table](id));
  }

  /** Nodes keep the images that a revision names. */
  async #forgetRecords(): Promise<void> {
    const { stack } = this;
    const records = this.#list((tx) => [
      ...[DEPLOYMENT_KIND, REVISION_KIND]
        .flatMap((kind) => tx.find('resource', by.resourceKind(kind)))
        .filter((resource) => stackOf(resource) === stack),
      ...tx.find('resource', by.namePrefix(`${FOLDER_KIND}/${stack}_`)),
    ]);
    for (const { id } of records) await this.#change((tx) => tx.get('resource', id) && tx.remove('resource', id));
    await this.#change((tx) => {
      putVariables(tx, this.deps.random, stack, []);
      variableSources.remove(tx, stack);
    });
  }

  /** Only the volumes that the preview's tasks have created. Those of a node that does not answer are not known. */
  async #removeVolumes(nodes: readonly Node[]): Promise<void> {
    const { stack, deps, signal } = this;
    const { byName, failures } = await askNodes(
      nodes.map(({ id }) => id),
      deps,
      signal,
    );
    this.#problems.push(...failures.values());
    const records = new Map(this.#list((tx) => volumeRecordsOf(tx, stack)).map((record) => [record.volume, record]));
    for (const volume of new Set([
      ...records.keys(),
      ...[...byName.keys()].filter((name) => prefixOf(name) === stack),
    ])) {
      const [record, instances = []] = [records.get(volume), byName.get(volume)];
      const isMarked = instances.every(
        ({ name, labels }) =>
          (PREVIEW_LABEL in labels && labels[NAMESPACE_LABEL] === stack) || (name !== volume && record !== undefined),
      );
      if (!(isMarked || record?.keptFor?.stack === stack) || nodesIn(record).some((id) => failures.has(id))) continue;
      const request = { stack, volume, nodeIds: instances.map(({ nodeId }) => nodeId) };
      await this.#attempt(() => createClient(Data, this.channel).removeStackData(request, { signal }));
    }
  }

  async #removeLogsAndImages(nodes: readonly Node[]): Promise<void> {
    const { stack, channel, signal } = this;
    const logs = await this.#attempt(() => createClient(StoredLogs, channel).removeLogs({ stack }, { signal }));
    this.#problems.push(...(logs?.failures ?? []));
    for (const node of nodes) {
      const request = { nodeId: node.id, preview: stack };
      const result = await this.#attempt(() => createClient(Cleanup, channel).pruneNode(request, { signal }));
      this.#problems.push(...(result?.errors ?? []).map((error) => `node ${nodeName(node)}: ${error}`));
    }
  }
}

function stoppingTasks(tx: ReadTransaction, stack: string) {
  return tx.find('task', by.all()).filter((task) => {
    const isOwn = isOnNode(task) && prefixOf(task.serviceAnnotations?.name ?? '') === stack;
    const node = isOwn ? tx.get('node', task.nodeId) : undefined;
    return node !== undefined && !isDown(node);
  });
}
