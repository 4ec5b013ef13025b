import { SEVERITY_ORDER, type ExamineResponse } from '../../../api/index.js';
import { diagnoseGroup, reportsOf } from './diagnose-group.js';
import { diagnoseManager } from './diagnose-manager.js';
import { diagnoseNodes } from './diagnose-nodes.js';
import type { Diagnosis } from './diagnosis.js';
import { diagnoseNetworks } from './network-problems.js';

export type { Diagnosis } from './diagnosis.js';

/** Interprets an examination, the worst findings first. The swarm is healthy if there are none, or only notes. */
export function diagnose(response: ExamineResponse, nowMs: number): readonly Diagnosis[] {
  const { self, members } = response;
  if (self === undefined) return [];
  const reports = reportsOf(response);
  const findings = [
    ...diagnoseGroup(response),
    ...diagnoseManager(self, { nowMs, name: reports[0]?.name ?? '', clockDifference: undefined }),
    ...members.flatMap(({ examination, clockDifference }, at) =>
      examination === undefined
        ? []
        : diagnoseManager(examination, { nowMs, name: reports[at + 1]?.name ?? '', clockDifference }),
    ),
    ...diagnoseNodes(response),
    ...diagnoseNetworks(response),
  ];
  return findings.toSorted((a, b) => SEVERITY_ORDER.indexOf(a.severity) - SEVERITY_ORDER.indexOf(b.severity));
}
