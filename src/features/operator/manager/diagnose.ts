import { SEVERITY_ORDER, type ExamineResponse } from '../../../api/index.js';
import { diagnoseGroup, reportsOf } from './diagnose-group.js';
import { diagnoseManager } from './diagnose-manager.js';
import { diagnoseNodes } from './diagnose-nodes.js';
import type { Diagnosis } from './diagnosis.js';
import { diagnoseNetworks } from './network-problems.js';
import { diagnoseCopies } from './node-copies.js';

export type { Diagnosis } from './diagnosis.js';

/** Interprets an examination, the worst findings first. The swarm is healthy if there are none, or only notes. */
export function diagnose(response: ExamineResponse, nowMs: number): readonly Diagnosis[] {
  const { self, members } = response;
  if (self === undefined) return [];
  const reports = reportsOf(response);
  const examinations = [self, ...members.map(({ examination }) => examination)];
  // If two managers claim to lead, the newer term counts.
  const [leader] = examinations
    .flatMap((examination) => (examination?.role === 'leader' ? [examination] : []))
    .sort((a, b) => Number(b.term - a.term));
  const findings = [
    ...diagnoseGroup(response),
    ...diagnoseManager(self, { nowMs, name: reports[0]?.name ?? '', clockDifference: undefined }),
    ...members.flatMap(({ examination, clockDifference }, at) =>
      examination === undefined
        ? []
        : diagnoseManager(examination, { nowMs, name: reports[at + 1]?.name ?? '', clockDifference }),
    ),
    ...diagnoseNodes(response),
    ...diagnoseNetworks(leader),
    ...diagnoseCopies(leader),
  ];
  return findings.toSorted((a, b) => SEVERITY_ORDER.indexOf(a.severity) - SEVERITY_ORDER.indexOf(b.severity));
}
