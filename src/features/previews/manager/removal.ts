import {
  Cleanup,
  Data,
  isDown,
  NAMESPACE_LABEL,
  nodeName,
  stackOf,
  StoredLogs,
  type Node,
} from '../../../api/index.js';
import { refusal } from '../../../base/index.js';
import { createClient } from '../../../rpc/index.js';
import { runsSwarmd } from '../../../specs/node-programs.js';
import { PREVIEW_LABEL } from '../../../specs/labels.js';
import { by, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import type { DataDeps } from '../../data/manager/deps.js';
import { askNodes } from '../../data/manager/ask-nodes.js';
import { nodesIn } from '../../data/manager/stack-volumes.js';
import { FOLDER_KIND } from '../../folders/model/records.js';
import { StackRemoval, type StackRemovalDeps } from '../../stacks/manager/stack-removal.js';
import { DEPLOYMENT_KIND, objectsOfStack, REVISION_KIND, STACK_TABLES } from '../../stacks/model/index.js';
import { putVariables, variableSources } from '../../variables/model/records.js';
import { volumeRecordsOf } from '../model/objects.js';
import { prefixOf, previewNamed, previews } from '../model/records.js';

export type RemovalDeps = DataDeps & StackRemovalDeps;

/** Removes everything of a preview that it can reach, and throws if anything is left. The record goes last. */
export async function removePreview(stack: string, deps: RemovalDeps, signal: AbortSignal): Promise<void> {
  await new PreviewRemoval(stack, deps, signal).run();
}

class PreviewRemoval {
  readonly #removal: StackRemoval;

  constructor(
    private readonly stack: string,
    private readonly deps: RemovalDeps,
    private readonly signal: AbortSignal,
  ) {
    this.#removal = new StackRemoval({ stack, isWanted: (tx) => this.#isRemoving(tx) }, deps, signal);
  }

  async run(): Promise<void> {
    const { stack, deps } = this;
    const { problems } = this.#removal;
    await this.#removal.removeServices();
    await this.#forgetRecords();
    await this.#removal.removeOtherObjects();
    // Stock nodes never get tasks of previews.
    const nodes = this.#removal.list((tx) => tx.find('node', by.all())).filter(runsSwarmd);
    problems.push(...nodes.filter(isDown).map((node) => `node ${nodeName(node)} is down`));
    await this.#removeVolumes(nodes);
    await this.#removeLogsAndImages(nodes);
    if (problems[0] !== undefined) throw refusal(problems[0]);
    await this.#change((tx) => {
      if (STACK_TABLES.some((table) => objectsOfStack(tx, table, stack).length > 0))
        throw refusal('it has new objects');
      previews.remove(tx, stack);
      deps.log.info({ stack }, 'removed a preview');
    });
  }

  /**
   * Whether the removal is still wanted. A preview with leftovers only on nodes may be deployed again at any moment.
   */
  #isRemoving(tx: ReadTransaction): boolean {
    return previewNamed(tx, this.stack)?.isRemoving === true;
  }

  async #change(write: (tx: WriteTransaction) => void): Promise<void> {
    await this.deps.store.update((tx) => this.#isRemoving(tx) && write(tx));
  }

  /** Removes the stack's records. Nodes would keep the images that a revision names. */
  async #forgetRecords(): Promise<void> {
    const { stack } = this;
    const records = this.#removal.list((tx) => [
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

  /**
   * Removes only the volumes that the preview's tasks have created. Those on a node that does not answer are unknown.
   */
  async #removeVolumes(nodes: readonly Node[]): Promise<void> {
    const { stack, deps, signal } = this;
    const { byName, failures } = await askNodes(
      nodes.map(({ id }) => id),
      deps,
      signal,
    );
    this.#removal.problems.push(...failures.values());
    const records = new Map(
      this.#removal.list((tx) => volumeRecordsOf(tx, stack)).map((record) => [record.volume, record]),
    );
    for (const volume of new Set([
      ...records.keys(),
      ...[...byName.keys()].filter((name) => prefixOf(name) === stack),
    ])) {
      const record = records.get(volume);
      const instances = byName.get(volume) ?? [];
      const isMarked = instances.every(
        ({ name, labels }) =>
          (PREVIEW_LABEL in labels && labels[NAMESPACE_LABEL] === stack) || (name !== volume && record !== undefined),
      );
      if (!(isMarked || record?.keptFor?.stack === stack) || nodesIn(record).some((id) => failures.has(id))) continue;
      const request = { stack, volume, nodeIds: instances.map(({ nodeId }) => nodeId) };
      await this.#removal.attempt(() => createClient(Data, this.#removal.channel).removeStackData(request, { signal }));
    }
  }

  async #removeLogsAndImages(nodes: readonly Node[]): Promise<void> {
    const { stack, signal } = this;
    const { channel } = this.#removal;
    const logs = await this.#removal.attempt(() => createClient(StoredLogs, channel).removeLogs({ stack }, { signal }));
    this.#removal.problems.push(...(logs?.failures ?? []));
    for (const node of nodes) {
      const request = { nodeId: node.id, preview: stack };
      const result = await this.#removal.attempt(() => createClient(Cleanup, channel).pruneNode(request, { signal }));
      this.#removal.problems.push(...(result?.errors ?? []).map((error) => `node ${nodeName(node)}: ${error}`));
    }
  }
}
