import type { ExamineResponse } from '../../../api/index.js';
import { argv, joinHostPort, remedy, splitHostPort } from '../../../base/index.js';
import { diagnoseReplication } from './diagnose-replication.js';
import type { Diagnosis, ManagerReport } from './diagnosis.js';

const LOG_FAULTS: Readonly<Record<string, string>> = {
  outdated: 'its log has lost entries that it had acknowledged, as after the restore of a disk snapshot',
  diverged: 'it has changes that the others lack, as after a forced new cluster or the restore of disk snapshots',
};

/** The finding for a manager that has moved, stores no changes, or waits for the recovery of its log. */
export function diagnoseCause(report: ManagerReport, response: ExamineResponse): Diagnosis | undefined {
  const { self, members } = response;
  const member = members.find(({ raftId }) => raftId === report.raftId);
  const lost = (member === undefined ? self : member.examination)?.lostAddress;
  const newHost = member?.newHost || lost?.newHost;
  if (newHost !== undefined) return moved(report, newHost);
  if (report.answers) return diagnoseReplication(report, response);
  const fault = self?.seen.find(({ raftId }) => raftId === report.raftId)?.logFault;
  return fault ? needsRecovery(report, fault, self.autolock) : undefined;
}

function moved({ name, addr }: ManagerReport, newHost: string): Diagnosis {
  const host = newHost || 'ADDRESS';
  return {
    severity: 'warning',
    code: 'manager-moved',
    subject: name,
    what: `manager ${name} is no longer at the address that it advertises${newHost && `, but at ${newHost}`}`,
    why: 'other nodes still send their calls and the traffic of their containers to the old address',
    ...remedy(
      'unless the old address will work again, run on that machine:',
      argv`swarmd set-address --advertise-addr ${host}`,
      'then, on each node that reaches no other manager:',
      argv`swarmd set-address --manager ${joinHostPort(host, splitHostPort(addr).port)}`,
      'if a docker context names the old address:',
      argv`docker context update NAME --docker host=ssh://USER@HOST`,
    ),
  };
}

function needsRecovery({ name }: ManagerReport, fault: string, isLocked: boolean): Diagnosis {
  const cause = LOG_FAULTS[fault] ?? 'its log is damaged';
  return {
    severity: 'warning',
    code: 'manager-needs-recovery',
    subject: name,
    what: `manager ${name} has stopped, because ${cause}`,
    why: 'it neither votes nor stores changes until it has the state from the other managers; its tasks keep running',
    ...remedy(
      fault in LOG_FAULTS
        ? 'give up the changes that only it has, by running on that machine:'
        : 'run on that machine:',
      isLocked ? argv`swarmd recover --unlock-key-file FILE` : argv`swarmd recover`,
    ),
  };
}
