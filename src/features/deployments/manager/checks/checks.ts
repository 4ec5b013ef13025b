import { type DataLoss } from '../../../../api/index.js';
import { fullNetworks } from '../full-networks.js';
import type { Change, Problem, ChangeKind } from './change.js';
import { identified } from './loss-ids.js';
import { losses } from './losses.js';
import { otherMajorVersions } from './major-versions.js';
import { weakGroups } from './members.js';
import { missingObjects } from './missing-objects.js';
import { asOutages, changesLabels } from './outages.js';
import { lockouts } from './passwords.js';
import { secondServers } from './second-servers.js';
import { stoppedDependencies } from './stopped-dependencies.js';
import { strandedTasks } from './stranded.js';
import { traefikClashes } from './traefik-names.js';
import { changedVolumes } from './volumes.js';

interface Check {
  readonly find: (change: Change) => readonly Problem[];
  /**
   * The kinds of change that are refused if the problem is certain. Other kinds get only a warning, because a rollback
   * or a scaling often ends an outage, and scripts rely on these commands to succeed.
   */
  readonly refuses: readonly ChangeKind[];
  /** Whether its problems may have losses. These refuse every kind of change that does not name them. */
  readonly findsLosses?: true;
}

/**
 * The checks that run before every change of services. They look for harm that a valid spec would do. Invalid specs are
 * refused elsewhere: by the Control service, whenever it stores a service.
 */
export const CHECKS = {
  'missing object': { find: missingObjects, refuses: ['rollback'] },
  'second server': { find: secondServers, refuses: ['deployment', 'update', 'rollback'] },
  'Traefik name': { find: asOutages(traefikClashes, changesLabels), refuses: ['deployment'], findsLosses: true },
  'full network': { find: overfilledNetworks, refuses: ['deployment'] },
  'no node': { find: asOutages(strandedTasks), refuses: ['deployment'], findsLosses: true },
  'stopped dependency': { find: stoppedDependencies, refuses: ['deployment'] },
  'weak group': { find: weakGroups, refuses: ['deployment'], findsLosses: true },
  loss: { find: losses, refuses: [], findsLosses: true },
  'major version': { find: otherMajorVersions, refuses: [], findsLosses: true },
  password: { find: lockouts, refuses: [], findsLosses: true },
  volume: { find: changedVolumes, refuses: [], findsLosses: true },
} as const satisfies Record<string, Check>;

export type CheckName = keyof typeof CHECKS;

/** A problem, with the check that found it and whether it refuses the change. */
export interface CheckResult extends Problem {
  readonly check: CheckName;
  readonly refuses: boolean;
}

/** Runs all checks, and says of each problem whether it refuses the change. */
export function checkChange(change: Change): readonly CheckResult[] {
  return [...checkInSteps(change)].flat();
}

/** The same, one check at a time. */
export function* checkInSteps(change: Change): Generator<readonly CheckResult[]> {
  for (const [check, { find, refuses }] of Object.entries(CHECKS) as [CheckName, Check][]) {
    yield find(change).map((problem) => ({
      ...problem,
      ...(problem.loss && { loss: identified(change, problem.service, problem.loss) }),
      check,
      refuses: problem.isCertain === true && refuses.includes(change.kind),
    }));
  }
}

/** Runs only the checks that find losses. */
export function lossesOfChange(change: Change): readonly DataLoss[] {
  return Object.values<Check>(CHECKS)
    .flatMap(({ find, findsLosses }) => (findsLosses ? find(change) : []))
    .flatMap(({ service, loss }) => (loss === undefined ? [] : identified(change, service, loss)));
}

/**
 * Splits the results' texts into `obstacles`, which refuse the change, and `risks`, which are shown as warnings. The
 * texts of `losses` are among the risks too, for clients that know only those.
 */
export function verdictOf(results: readonly CheckResult[]): {
  obstacles: string[];
  risks: string[];
  losses: DataLoss[];
} {
  const textsOf = (some: readonly CheckResult[]): string[] => [...new Set(some.map(({ text }) => text))];
  return {
    obstacles: textsOf(results.filter(({ refuses }) => refuses)),
    risks: textsOf(results.filter(({ refuses }) => !refuses)),
    losses: results.flatMap(({ loss }) => loss ?? []),
  };
}

function overfilledNetworks({ tx, before, after, written }: Change): readonly Problem[] {
  const [service = ''] = written;
  return fullNetworks(tx, before, after).map((text) => ({ service, text, isCertain: true }));
}
