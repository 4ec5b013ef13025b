import { taskState, TaskState, type StoreSnapshot } from '../../../../api/index.js';
import { argv, commandLine } from '../../../../base/index.js';
import { by, TRANSACTION_CHANGES_MAX, type ReadTransaction } from '../../../../store/index.js';
import {
  DATA_KIND,
  mountsLocalVolumes,
  outdatedFolder,
  staysWithData,
  volumeSwitches,
} from '../../../data/model/index.js';
import type { RollbackChanges } from './stack-revision.js';

/**
 * The most services that one rollback may change or create. Its transaction needs three more changes for the stack's
 * records.
 */
const SERVICES_MAX = TRANSACTION_CHANGES_MAX - 3;

/** The advice for a rollback that does not fit into one transaction. */
export const TOO_LARGE_REMEDY = 'deploy the files of that version with swarmctl stack deploy, which has no such limit';

/** What the checks read: the swarm's records of where volumes are, the nodes, and the tasks of the changed services. */
type VolumeFacts = Pick<StoreSnapshot, 'resources' | 'tasks' | 'nodes'>;

/** The result of `checkRollback`. */
export interface RollbackVerdict {
  /** One warning for each volume that a service would mount instead of its current one. */
  readonly switches: readonly string[];
  /** Why the rollback is refused. Undefined if it is allowed. */
  readonly obstacle: string | undefined;
}

/** Runs the checks that every rollback of a stack must pass, whether a user or the swarm starts it. */
export function checkRollback(plan: RollbackChanges, facts: VolumeFacts): RollbackVerdict {
  const tasks = Map.groupBy(facts.tasks, ({ serviceId }) => serviceId);
  const switches = withLocalVolumes(plan).flatMap(({ now, earlier }) => {
    const own = tasks.get(now.id) ?? [];
    const mustStop = staysWithData(earlier.spec) && own.some((task) => taskState(task) === TaskState.RUNNING);
    return volumeSwitches(now, earlier.spec, { ...facts, tasks: own }).map((one) => ({ ...one, mustStop }));
  });
  const lost = switches.find(({ isLost, mustStop }) => isLost && mustStop);
  return {
    switches: switches.map(({ text }) => text),
    obstacle: tooMany(plan) ?? abandonedFolder(plan, facts) ?? (lost && lostVolume(lost)),
  };
}

/** The changed services that currently mount local volumes. */
function withLocalVolumes({ changed }: RollbackChanges): RollbackChanges['changed'] {
  return changed.filter(({ now }) => mountsLocalVolumes(now));
}

/** Collects from the store what `checkRollback` needs to know about volumes. */
export function volumeFactsIn(tx: ReadTransaction, plan: RollbackChanges): VolumeFacts {
  return {
    resources: [...tx.find('resource', by.resourceKind(DATA_KIND))],
    tasks: withLocalVolumes(plan).flatMap(({ now }) => tx.find('task', by.service(now.id))),
    nodes: [...tx.find('node', by.all())],
  };
}

function tooMany({ changed, created }: RollbackChanges): string | undefined {
  const count = changed.length + created.length;
  return count > SERVICES_MAX
    ? `${count} services would change, and ${SERVICES_MAX} may: ${TOO_LARGE_REMEDY}`
    : undefined;
}

function abandonedFolder(plan: RollbackChanges, facts: VolumeFacts): string | undefined {
  const [first] = withLocalVolumes(plan).flatMap(({ now, earlier }) => outdatedFolder(now, earlier.spec, facts) ?? []);
  return first && `${first}: choose a later revision, or deploy the files of that version with swarmctl stack deploy`;
}

function lostVolume({ text, volume }: { readonly text: string; readonly volume: string }): string {
  const remedy = `choose another revision, or deploy the earlier version with the current volumes. If a node has the files: ${commandLine(argv`swarmctl data assign ${volume} --node NODE`)}`;
  return `${text}, so its running tasks would stop and none could start: ${remedy}`;
}
