import {
  containerLabelsOf,
  hasOwnLabels,
  isOwnLabel,
  LABEL_PREFIX,
  msFromTimestamp,
  type Finding,
  type Service,
  type ServiceSpec,
} from '../../../api/index.js';
import { cached, remedy } from '../../../base/index.js';
import { runOf } from '../../../specs/job-kinds.js';
import { CRON_LABEL } from '../../../specs/labels.js';
import { CRON_DEADLINE_LABEL, CRON_OVERLAP_LABEL, CRON_TASKS_LABEL, CRON_ZONE_LABEL } from '../../jobs/model/labels.js';
import { VERSION_LABEL, VERSIONS_LABEL } from '../../secret-versions/model/labels.js';
import { LABEL_PLACES, LABEL_RULES, type LabelRule } from '../model/label-rules.js';
import { ALERTS_LABEL, wantsAlerts } from '../../alerts/model/index.js';
import { backedUpBy, BACKUP_LABEL, BACKUP_OF_LABEL } from '../../backups/model/index.js';
import { dataWarning } from '../../data/model/index.js';
import { portOrderWarning } from '../../ports/model/index.js';
import { parseDeadline } from '../../jobs/manager/cron-settings.js';
import { misleadingZone } from '../../jobs/manager/time-zone.js';
import { LABELS } from '../model/list.js';
import { ruleProblems, serviceProblem } from './problems.js';

/** The labels that users may set on a service or its container. */
const USER_LABELS = [...LABELS].flatMap(([label, { place, example, check }]) =>
  place !== undefined && (example ?? check) !== undefined ? label : [],
);

/** What other schedulers call our settings. */
const SYNONYMS: readonly (readonly [RegExp, string])[] = [
  [/(zone|\.tz)$/, CRON_ZONE_LABEL],
  [/(schedule|cron.?job|crontab|expression)$/, CRON_LABEL],
  [/cron.*(time.?out|duration)$/, CRON_DEADLINE_LABEL],
  [/cron.*concurren/, CRON_OVERLAP_LABEL],
  [/cron.*(replicas|parallelism)$/, CRON_TASKS_LABEL],
];

/** A label this many letters away from one of ours counts as mistyped. */
const EDITS_MAX = 2;

/** Cache by stored spec: findings ask for every service every few seconds. */
const storedWarnings = cached((spec: ServiceSpec) =>
  labelWarnings(spec).filter((warning) => ![dataWarning(spec), portOrderWarning(spec)].includes(warning)),
);

/** Warnings for labels of an accepted service that do not have the effect that their author expects. */
export function labelWarnings(spec: ServiceSpec | undefined): readonly string[] {
  const problem = hasOwnLabels(spec?.annotations) ? serviceProblem(spec) : undefined;
  return [...labelMistakes(spec), portOrderWarning(spec), problem && `without effect: ${problem}`].filter(
    (warning) => warning !== undefined,
  );
}

/** The warnings for labels that are mistyped, misplaced or misleading, or that break their rule. */
export function labelMistakes(spec: ServiceSpec | undefined): readonly string[] {
  const labels = spec?.annotations?.labels ?? {};
  const ofContainer = containerLabelsOf(spec?.task);
  const zone = misleadingZone(labels[CRON_ZONE_LABEL] ?? '');
  return [
    ...Object.keys(labels).sort().map(unknown),
    ...Object.keys(ofContainer)
      .sort()
      .map((label) => misplaced(label, labels)),
    ...ruleProblems(spec).map((problem) => `without effect: ${problem}`),
    idleDeadline(labels),
    labels[BACKUP_OF_LABEL] !== undefined && backedUpBy({ spec }) === undefined
      ? `label ${BACKUP_OF_LABEL} has no effect: the service must be a cron job that mounts that volume`
      : undefined,
    dataWarning(spec),
    wantsAlerts(labels[ALERTS_LABEL]) === undefined
      ? `label ${ALERTS_LABEL} has no effect: write off or on`
      : undefined,
    zone && `label ${CRON_ZONE_LABEL}: ${zone}`,
  ].filter((warning) => warning !== undefined);
}

/**
 * The warnings as one finding. Runs of a cron job get none, because their job does. Warnings about the order of updates
 * are left out, because no label is wrong.
 */
export function labelFindings(service: Service): readonly Finding[] {
  const { id, spec, meta } = service;
  if (spec === undefined || runOf(service) !== undefined) return [];
  const warnings = storedWarnings(spec);
  if (warnings.length === 0) return [];
  const name = spec.annotations?.name ?? '';
  return [
    {
      id: `labels:${name}`,
      severity: 'warning',
      code: 'wrong-label',
      subject: name,
      what: `service ${name} has ${warnings.length === 1 ? 'a wrong label' : 'wrong labels'}`,
      why: warnings.join('; '),
      ...remedy('correct the labels and deploy again'),
      sinceMs: msFromTimestamp(meta?.updatedAt),
      serviceId: id,
    },
  ];
}

function idleDeadline(labels: Readonly<Record<string, string>>): string | undefined {
  const given = labels[CRON_DEADLINE_LABEL];
  if (given === undefined) return undefined;
  if (labels[CRON_LABEL] === undefined) return `label ${CRON_DEADLINE_LABEL} has no effect without ${CRON_LABEL}`;
  if (parseDeadline(given) !== undefined) return undefined;
  return `label ${CRON_DEADLINE_LABEL} has no effect: write a duration of at least 1s, such as 1h30m or 7d`;
}

function unknown(label: string): string | undefined {
  if (LABELS.get(label)?.place !== undefined) return undefined;
  if (label === VERSIONS_LABEL || label === VERSION_LABEL) {
    return `label ${label} has no effect on a service: put ${VERSIONS_LABEL} on the secret or config`;
  }
  if (label.startsWith(BACKUP_LABEL)) return onVolume(label);
  const meant = meantBy(label);
  if (meant !== undefined) return `label ${label} has no effect: did you mean ${meant}?`;
  return isOwnLabel(label) ? `label ${label} has no effect: the swarm knows ${USER_LABELS.join(', ')}` : undefined;
}

function misplaced(label: string, ofService: Readonly<Record<string, string>>): string | undefined {
  if (ruleOf(label) !== undefined) return undefined;
  if (label === BACKUP_LABEL) return onVolume(label);
  const meant = meantBy(label);
  if (ruleOf(meant)?.place === 'container') return `label ${label} has no effect: did you mean ${meant}?`;
  if (meant === undefined || ofService[meant] !== undefined) return undefined;
  const remedy = `put ${meant === label ? 'it' : meant} ${LABEL_PLACES.service}`;
  return `label ${label} has no effect on a container: ${remedy}`;
}

function onVolume(label: string): string {
  return `label ${label} has no effect here: put it on a volume, under volumes at the top of the Compose file`;
}

function ruleOf(label: string | undefined): LabelRule | undefined {
  return LABEL_RULES.find((rule) => rule.label === label);
}

/** The label of ours that this one is or resembles. */
function meantBy(label: string): string | undefined {
  const given = label.toLowerCase().replace(/^(\w+\.)?swarmkit\./, LABEL_PREFIX);
  for (let edits = 0; edits <= EDITS_MAX; edits++) {
    const near = USER_LABELS.find((known) => isWithin(edits, given, known));
    if (near !== undefined) return near;
  }
  if (!isOwnLabel(given)) return undefined;
  const lastWord = given.slice(given.lastIndexOf('.'));
  return SYNONYMS.find(([words]) => words.test(given))?.[1] ?? USER_LABELS.find((known) => known.endsWith(lastWord));
}

/** Whether so many added, removed or replaced letters turn one text into the other. */
function isWithin(edits: number, one: string, other: string): boolean {
  if (one === other) return true;
  if (edits === 0 || Math.abs(one.length - other.length) > edits) return false;
  let at = 0;
  while (one[at] === other[at]) at++;
  const fits = (left: number, right: number): boolean => isWithin(edits - 1, one.slice(left), other.slice(right));
  return fits(at + 1, at + 1) || fits(at + 1, at) || fits(at, at + 1);
}
