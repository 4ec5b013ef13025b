import {
  hasOwnLabels,
  isJob,
  isOwnLabel,
  isUpdating,
  msFromTimestamp,
  nameOf,
  type Finding,
  type Service,
} from '../../../api/index.js';
import { argv, remedy, type Remedy } from '../../../base/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { isHeld } from '../../automation/model/index.js';
import { TRACKED_LABEL } from '../../folders/model/labels.js';
import { IGNORED_LABEL, VERSION_LABEL, VERSIONS_LABEL } from '../model/labels.js';
import { referencesOf } from './references.js';
import { fallbacksOf } from './payload-fallback.js';
import {
  EMPTY_DATA,
  MANAGERS_LABELS,
  oldVersions,
  payloadProblem,
  versionOf,
  type Payload,
  type PayloadSpec,
  type PayloadTable,
} from './payload-versions.js';

/** New data count as late after this time, which allows for a deployment and an ordinary update before them. */
const LATE_MS = 300_000;

const KNOWN_LABELS = [VERSIONS_LABEL, TRACKED_LABEL, ...MANAGERS_LABELS];

export const EMPTY_DATA_WARNING = 'the update had no data, as from an empty file, so the old data stay';

type PayloadFinding = Pick<Finding, 'code' | 'what' | 'why' | keyof Remedy | 'sinceMs' | 'serviceId' | 'event'>;

/** At most one finding for each secret and config. */
export function payloadFindings(tx: ReadTransaction, nowMs: number): readonly Finding[] {
  return (['secret', 'config'] as const).flatMap((table) => {
    const payloads: readonly Payload[] = tx.find(table, by.all());
    return payloads.flatMap((payload): readonly Finding[] => {
      if (!hasOwnLabels(payload.spec?.annotations) || versionOf(payload) !== undefined) return [];
      const name = payload.spec?.annotations?.name ?? '';
      const about = { table, name, payload };
      const problem = notArrived(tx, about, nowMs) ?? withoutEffect(about) ?? emptied(about);
      return problem === undefined ? [] : [{ ...problem, id: `${table}:${name}`, severity: 'warning', subject: name }];
    });
  });
}

/** Why labels of a stored secret or config have no effect. */
export function payloadLabelWarning(spec: PayloadSpec | undefined): string | undefined {
  const labels = spec?.annotations?.labels ?? {};
  const isUnknown = (label: string): boolean => isOwnLabel(label) && !KNOWN_LABELS.includes(label);
  const unknown = labels[IGNORED_LABEL] === VERSION_LABEL ? VERSION_LABEL : Object.keys(labels).find(isUnknown);
  if (unknown === undefined) return payloadProblem(spec);
  return `label ${unknown} has no effect: to let the data change, write ${VERSIONS_LABEL}="3"`;
}

interface About {
  readonly table: PayloadTable;
  readonly name: string;
  readonly payload: Payload;
}

function withoutEffect({ table, name, payload }: About): PayloadFinding | undefined {
  const why = payloadLabelWarning(payload.spec);
  if (why === undefined) return undefined;
  return {
    code: 'label-without-effect',
    what: `a label of ${table} ${name} has no effect`,
    why,
    ...remedy(
      'correct the stack file and deploy again, or use --label-add and --label-rm of:',
      argv`swarmctl ${table} update ${name}`,
    ),
    sinceMs: msFromTimestamp(payload.meta?.updatedAt),
  };
}

function emptied({ table, name, payload }: About): PayloadFinding | undefined {
  if (payload.spec?.annotations?.labels[IGNORED_LABEL] !== EMPTY_DATA) return undefined;
  return {
    code: 'data-empty',
    what: `${table} ${name} has kept its old data`,
    why: EMPTY_DATA_WARNING,
    ...remedy('put at least one byte into the file and deploy again'),
    sinceMs: msFromTimestamp(payload.meta?.updatedAt),
    event: String(payload.meta?.version?.index),
  };
}

function notArrived(tx: ReadTransaction, { table, name, payload }: About, nowMs: number): PayloadFinding | undefined {
  const sinceMs = msFromTimestamp(payload.meta?.createdAt);
  for (const { id } of oldVersions(tx, table, name)) {
    for (const service of tx.find('service', table === 'secret' ? by.referencedSecret(id) : by.referencedConfig(id))) {
      if (isJob(service)) continue;
      const fallback = fallbacksOf(service.spec).get(id);
      const what = `the new data of ${table} ${name} have not reached ${nameOf(service)}`;
      const common = { what, sinceMs, serviceId: service.id };
      if (fallback?.triedId === payload.id) {
        const why = 'an update of this service or its stack failed, and it was rolled back to the old data';
        const fix = remedy('deploy again, or correct the data:', argv`swarmctl ${table} update ${name} --file FILE`);
        return { ...common, code: 'data-taken-back', why, ...fix, event: payload.id };
      }
      const waits =
        fallback !== undefined || referencesOf(service.spec).some((each) => each.id === id && each.name === name);
      if (waits && nowMs - sinceMs >= LATE_MS) return { ...common, code: 'data-late', ...whyLate(tx, service) };
    }
  }
  return undefined;
}

function whyLate(tx: ReadTransaction, service: Service): Pick<Finding, 'why' | keyof Remedy> {
  if (isHeld(tx.find('cluster', by.all())[0]))
    return { why: 'the swarm is on hold', ...remedy(argv`swarmctl cluster release`) };
  return {
    why: isUpdating(service)
      ? 'an earlier update has not ended'
      : 'the service or its stack keeps changing, or a stock manager leads',
    ...remedy(argv`swarmctl service update --force ${nameOf(service)}`),
  };
}
