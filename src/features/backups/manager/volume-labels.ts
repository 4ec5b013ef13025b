// Reads the backup labels of a volume, from a Compose file or from a service's mount.
import type { ServiceSpec } from '../../../api/index.js';
import { invalid } from '../../../base/index.js';
import { scheduleProblem } from '../../jobs/manager/index.js';
import {
  BACKUP_CHANGING_LABEL,
  BACKUP_DUMP_LABEL,
  BACKUP_KEEP_LABEL,
  BACKUP_LABEL,
  BACKUP_LOAD_LABEL,
  BACKUP_PAUSE_LABEL,
  BACKUP_TEST_LABEL,
  BACKUPS_OFF,
  KEEP_DEFAULT,
  KEEP_RULE,
  keepFlags,
  PAUSE_RULE,
  pauseMsIn,
  scheduleIn,
  TESTS_OFF,
  VOLUME_LABELS,
  volumeMountsOf,
  type RunSettings,
} from '../model/index.js';

type Labels = Readonly<Record<string, string>>;

/** Matches the backup labels and their misspellings, such as `swarmkit.backup` and `com.swarmkit.bakup`. */
const LIKE_BACKUP_LABEL = /swarmkit(.*backup|\.b)/i;

export type LabelSettings = Pick<RunSettings, 'keep' | 'allowsChanges' | 'pauseMs' | 'test' | 'dump' | 'load'>;

/** What the labels ask for. A wrong value counts as absent. */
export function labelSettings(labels: Labels): LabelSettings {
  const test = labels[BACKUP_TEST_LABEL]?.trim() || undefined;
  return {
    keep: keepFlags(labels[BACKUP_KEEP_LABEL] ?? '') ?? keepFlags(KEEP_DEFAULT) ?? '',
    allowsChanges: labels[BACKUP_CHANGING_LABEL] === 'allow',
    pauseMs: pauseMsIn(labels[BACKUP_PAUSE_LABEL] ?? ''),
    test: testScheduleProblem(test) === undefined ? test : undefined,
    dump: labels[BACKUP_DUMP_LABEL]?.trim() || undefined,
    load: labels[BACKUP_LOAD_LABEL]?.trim() || undefined,
  };
}

/** Each label that is mistyped or has a wrong value, with what to write instead. */
export function labelProblems(labels: Labels): readonly (readonly [label: string, problem: string])[] {
  const isUnscheduled = BACKUP_LABEL in labels && scheduleIn(labels) === undefined;
  return Object.entries(labels).flatMap(([label, value]) => {
    if (!LIKE_BACKUP_LABEL.test(label)) return [];
    if (!VOLUME_LABELS.includes(label)) return [[label, `no such label: a volume takes ${VOLUME_LABELS.join(', ')}`]];
    const problem = isUnscheduled ? undefined : valueProblem(label, value);
    return problem === undefined ? [] : [[label, problem]];
  });
}

/** @throws InvalidArgument if a volume that the service mounts has a wrong backup label. */
export function checkVolumeLabels(spec: ServiceSpec | undefined): void {
  const problems = volumeMountsOf(spec?.task).flatMap(({ source, volumeOptions }) =>
    labelProblems(volumeOptions?.labels ?? {}).map(([label, text]) => `volume ${source}: label ${label}: ${text}`),
  );
  if (problems.length > 0) throw invalid(problems.sort().join('; '));
}

/** Why a text is no valid schedule for restore tests. Undefined if it is valid, or not given. */
export function testScheduleProblem(text: string | undefined): string | undefined {
  const problem = text === undefined || text === TESTS_OFF ? undefined : scheduleProblem(text);
  return problem && `${problem}: write "${TESTS_OFF}", or a schedule such as "0 5 1 * *"`;
}

function valueProblem(label: string, value: string): string | undefined {
  switch (label) {
    case BACKUP_LABEL: {
      const problem = scheduleProblem(value);
      return problem && `${problem}: write a schedule such as "0 3 * * *", or "${BACKUPS_OFF}" for no backups`;
    }
    case BACKUP_KEEP_LABEL:
      return keepFlags(value) === undefined ? KEEP_RULE : undefined;
    case BACKUP_CHANGING_LABEL:
      return value === 'fail' || value === 'allow' ? undefined : 'write fail or allow';
    case BACKUP_PAUSE_LABEL:
      return value !== '' && pauseMsIn(value) === undefined ? PAUSE_RULE : undefined;
    case BACKUP_TEST_LABEL:
      return testScheduleProblem(value.trim() || undefined);
    default:
      return undefined;
  }
}
