// What users are told about standby copies.
import {
  create,
  DataLoss_Fate,
  DataLossSchema,
  minuteText,
  msFromTimestamp,
  stackOf,
  type DataLoss,
  type DataRecord,
  type Finding,
  type Service,
} from '../../../../api/index.js';
import { argv, commandLine, listOf, remedy, type Argv, type Remedy } from '../../../../base/index.js';
import { isDeclared } from '../../../../specs/job-kinds.js';
import { withLossId } from '../../../../specs/losses.js';
import type { ReadTransaction } from '../../../../store/index.js';
import {
  dataRecord,
  dataRecords,
  isNodeLost,
  nodeTrouble,
  servicesOf,
  STANDBY_LABEL,
  standbyOf,
  usableStandby,
  wasRemoved,
} from '../../model/index.js';
import type { LastBackupLookup } from '../../model/last-backup.js';
import { rejoinedInStack } from '../rejoined.js';
import { nodeName, whatMovesWith } from '../rules.js';

/** One finding for each stack with a standby copy that is missing or old. A lost node has a finding of its own. */
export function standbyFindings(tx: ReadTransaction, records: readonly DataRecord[]): readonly Finding[] {
  const troubled = records.filter(
    ({ standbyProblem, nodeId }) => standbyProblem !== undefined && !isNodeLost(tx, nodeId),
  );
  return [...Map.groupBy(troubled, ({ stack }) => stack)].map(([stack, own]) => ({
    id: `data-standby:${stack}`,
    severity: 'warning',
    code: 'data-standby',
    subject: stack,
    what: `no second node is ready to take over ${listOf(own.map(({ volume }) => volume))} with recent files`,
    why: [...new Set(own.map(({ standbyProblem }) => standbyProblem?.text))].join('; '),
    ...remedy(
      'see the standby copies:',
      argv`swarmctl data ls`,
      `if a volume needs none, give it the label ${STANDBY_LABEL}: "off"`,
    ),
    sinceMs: Math.min(...own.map(({ standbyProblem }) => msFromTimestamp(standbyProblem?.since))),
  }));
}

/** The volumes on whose standby copies tasks could continue. */
export function withStandbys(tx: ReadTransaction, volumes: readonly string[]): readonly string[] {
  return volumes.filter((volume) => tx.get('node', usableStandby(dataRecord(tx, volume))?.nodeId ?? '') !== undefined);
}

/** The failover for the lost volumes of one stack. Undefined if none has a standby copy. */
export function failoverRemedy(
  tx: ReadTransaction,
  volumes: readonly string[],
  backupOf: LastBackupLookup,
): Remedy | undefined {
  const records = withStandbys(tx, volumes).flatMap((volume) => dataRecord(tx, volume) ?? []);
  const [first] = records;
  const standby = standbyOf(first);
  if (first === undefined || standby === undefined) return undefined;
  const backupsMs = volumes.flatMap((volume) => backupOf(volume)?.succeededMs ?? []);
  const trouble = nodeTrouble(tx.get('node', standby.nodeId));
  const node = nodeName(tx, standby.nodeId) + (trouble === undefined ? '' : `, which is ${trouble},`);
  const data =
    records.length === volumes.length ? `the data of ${first.stack}` : listOf(records.map(({ volume }) => volume));
  const time = standby.at === undefined ? '' : ` as of ${minuteText(msFromTimestamp(standby.at))}`;
  const backup = backupsMs.length === 0 ? '' : ` (the last backup is of ${minuteText(Math.min(...backupsMs))})`;
  return remedy(
    `${node} has ${data}${time}${backup}; to continue there, without later writes:`,
    failoverCommand(tx, records),
  );
}

/** Whether the volume's node is lost, or was last seen without its files. */
export function hasLostFiles(tx: ReadTransaction, volume: string): boolean {
  const record = dataRecord(tx, volume);
  return record !== undefined && (isNodeLost(tx, record.nodeId) || wasRemoved(record));
}

/** The volumes that still have their files, and would have to follow these to another node. */
export function intactCompanions(tx: ReadTransaction, volumes: readonly string[]): readonly string[] {
  return whatMovesWith(tx, volumes).filter(
    (volume) => !volumes.includes(volume) && dataRecord(tx, volume) !== undefined && !hasLostFiles(tx, volume),
  );
}

/** `--stack` covers only the volumes that are lost, and that the stack's services mount by now. */
function failoverCommand(tx: ReadTransaction, records: readonly DataRecord[]): Argv {
  const stack = records[0]?.stack ?? '';
  const volumes = records.map(({ volume }) => volume);
  const isOfStack = (service: Service): boolean => isDeclared(service) && stackOf(service.spec) === stack;
  const intact = intactCompanions(tx, volumes);
  const areOfStack = volumes.every((volume) => servicesOf(tx, [volume]).some(isOfStack));
  return areOfStack && intact.length === 0 && rejoinedInStack(tx, stack).length === 0
    ? argv`swarmctl data restore --stack ${stack}`
    : argv`swarmctl data restore ${[...intact, ...volumes]}`;
}

/** The standby copies of removed volumes, if their tasks are to continue on other files. */
export function passedStandbyLosses(tx: ReadTransaction, volumes: readonly string[]): DataLoss[] {
  return withStandbys(tx, volumes).flatMap((volume) => {
    const record = dataRecord(tx, volume);
    const standby = standbyOf(record);
    if (record === undefined || standby === undefined || !wasRemoved(record)) return [];
    const hostname = nodeName(tx, standby.nodeId);
    return create(DataLossSchema, {
      fate: DataLoss_Fate.SET_ASIDE,
      name: standby.name,
      hostname,
      // The list does not know its last round, which may be of the very files that the tasks get.
      isUncertain: true,
      text: `${hostname} has a standby copy of ${volume}, which would be set aside unused`,
      remedy: 'to continue on it instead',
      remedyCommand: commandLine(failoverCommand(tx, [record])),
    });
  });
}

/** The standby copies that would leave the swarm with a node. The request must name those whose source is lost. */
export function standbyLosses(tx: ReadTransaction, nodeId: string): DataLoss[] {
  return dataRecords(tx).flatMap((record) => {
    const standby = standbyOf(record);
    if (standby?.nodeId !== nodeId) return [];
    const hostname = nodeName(tx, nodeId);
    const text = `${hostname} has a standby copy of ${record.volume}, which is not encrypted, and stays on its disk`;
    const loss = create(DataLossSchema, { fate: DataLoss_Fate.LEFT_BEHIND, name: standby.name, hostname, text });
    if (usableStandby(record) === undefined || !isNodeLost(tx, record.nodeId)) return loss;
    const remedyCommand = commandLine(failoverCommand(tx, [record]));
    return withLossId(
      { ...loss, remedy: 'it may be the last copy; to use it, first run', remedyCommand },
      `${standby.id} node rm`,
    );
  });
}
