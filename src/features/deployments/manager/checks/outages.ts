import { isDeepStrictEqual } from 'node:util';

import { DataLoss_Kind } from '../../../../api/index.js';
import { lossOfKind } from '../../../../specs/losses.js';
import { writtenServices, type Change, type Problem, type WrittenService } from './change.js';

type Find = (change: Change) => readonly Problem[];

/**
 * Makes what refuses a deployment a loss for the update of a stack's service, as from `docker stack deploy`. An update
 * does not show the rest of its deployment, which may remove the cause. So the user can accept it.
 * @param isCause whether the update can have caused the problem.
 */
export function asOutages(find: Find, isCause: (written: WrittenService) => boolean = () => true): Find {
  return (change) => {
    const problems = find(change);
    if (change.kind !== 'update' || change.stack === undefined || problems.length === 0) return problems;
    if (!writtenServices(change).some(isCause)) return problems;
    return problems.map((problem) =>
      problem.isCertain === true
        ? { ...problem, loss: lossOfKind(DataLoss_Kind.OUTAGE, problem.service, problem.text, '') }
        : problem,
    );
  };
}

export function changesLabels({ old, next }: WrittenService): boolean {
  return !isDeepStrictEqual(old?.spec?.annotations?.labels, next.spec?.annotations?.labels);
}
