import { containerOfSpec, stackOf, type ServiceSpec } from '../../../api/index.js';
import { AUTO_LABEL } from '../../../features/automation/model/labels.js';
import { CRON_SINCE_LABEL } from '../../../features/jobs/model/labels.js';
import { FALLBACK_LABEL } from '../../../features/secret-versions/model/labels.js';
import { withoutPins } from '../../../specs/data-pin.js';
import { networkTargets, portText } from '../pages/service.js';
import { variableName } from './container.js';
import type { ServiceFlags } from './flags.js';
import { constraintKey, preferenceText } from './placement.js';

/** Managers maintain these, as they do the constraint that pins a service to its data. */
const MANAGED_LABELS: readonly string[] = [AUTO_LABEL, CRON_SINCE_LABEL, FALLBACK_LABEL];

interface ReplacedList {
  readonly given: keyof ServiceFlags;
  readonly flag: string;
  readonly items: string;
  /** The flag that keeps the other items. */
  readonly adding?: string;
  /** Never the values of variables, labels or options, which may be passwords. */
  readonly names: (spec: ServiceSpec) => readonly string[];
}

const REPLACED_LISTS: readonly ReplacedList[] = [
  {
    given: 'env',
    flag: '--env',
    items: 'variables',
    adding: '--env-add',
    names: (spec) => containerOfSpec(spec.task)?.env.map(variableName) ?? [],
  },
  {
    given: 'label',
    flag: '--label',
    items: 'labels',
    adding: '--label-add',
    names: (spec) => Object.keys(spec.annotations?.labels ?? {}).filter((key) => !MANAGED_LABELS.includes(key)),
  },
  {
    given: 'constraint',
    flag: '--constraint',
    items: 'constraints',
    adding: '--constraint-add',
    names: (spec) => withoutPins(spec.task?.placement?.constraints ?? []).map(constraintKey),
  },
  {
    given: 'placementPref',
    flag: '--placement-pref',
    items: 'preferences',
    adding: '--placement-pref-add',
    names: (spec) => spec.task?.placement?.preferences.map(preferenceText) ?? [],
  },
  {
    given: 'ports',
    flag: '--ports',
    items: 'ports',
    adding: '--publish-add',
    names: (spec) => spec.endpoint?.ports.map(portText) ?? [],
  },
  { given: 'network', flag: '--network', items: 'networks', adding: '--network-add', names: networkTargets },
  {
    given: 'ulimit',
    flag: '--ulimit',
    items: 'ulimits',
    adding: '--ulimit-add',
    names: (spec) => containerOfSpec(spec.task)?.ulimits.map(({ name }) => name) ?? [],
  },
  {
    given: 'genericResources',
    flag: '--generic-resources',
    items: 'generic resources',
    names: (spec) =>
      spec.task?.resources?.reservations?.generic.map(({ resource }) => resource.value?.kind ?? '') ?? [],
  },
  {
    given: 'logDriver',
    flag: '--log-driver',
    items: 'log options',
    names: (spec) => Object.keys(spec.task?.logDriver?.options ?? {}),
  },
];

/** What an update does although its flags do not say so, each as a sentence. */
export function sideEffects(
  before: ServiceSpec,
  after: ServiceSpec,
  flags: ServiceFlags,
  networkNames: ReadonlyMap<string, string>,
): readonly string[] {
  const removals = REPLACED_LISTS.flatMap(({ given, flag, items, adding, names }) => {
    const removed = [...new Set(names(before)).difference(new Set(names(after)))];
    if (flags[given] === undefined || removed.length === 0) return [];
    const typed = given === 'env' && flags.envFile !== undefined ? '--env-file' : flag;
    const listed = removed.map((name) => networkNames.get(name) ?? name).join(', ');
    const remedy = adding === undefined ? 'repeat those that should stay' : `${adding} keeps the others`;
    return `${typed} replaces all ${items}, and removes ${listed}; ${remedy}`;
  });
  const stack = stackOf(before);
  const leaves = stack !== undefined && stackOf(after) !== stack;
  const leaving = `the service leaves stack ${stack}, which can no longer deploy it; a stack without services loses its revisions`;
  return [...removals, ...(leaves ? [leaving] : [])];
}
