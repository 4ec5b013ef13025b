import type { ExamineResponse } from '../../../api/index.js';
import { argv, remedy, type Remedy } from '../../../base/index.js';
import type { Diagnosis, ManagerReport } from './diagnosis.js';

/** The finding for a manager that runs, but stores none of the leader's changes. */
export function diagnoseReplication(report: ManagerReport, { self, members }: ExamineResponse): Diagnosis | undefined {
  const all = [self, ...members.map(({ examination }) => examination)].filter((one) => one !== undefined);
  const [leader] = all.filter(({ role }) => role === 'leader').sort((a, b) => Number(b.term - a.term));
  const fault = (leader ?? self)?.seen.find(({ raftId }) => raftId === report.raftId)?.replicationFault;
  if (fault === 'diverged') return diverged(report, leader !== undefined);
  return fault === 'stuck' ? stuck(report) : undefined;
}

function diverged({ name, nodeId }: ManagerReport, hasLeader: boolean): Diagnosis {
  return {
    severity: 'warning',
    code: 'manager-diverged',
    subject: name,
    what: `manager ${name} has changes that ${hasLeader ? 'the leader' : 'this manager'} lacks, as after the restore of disk snapshots`,
    why: 'the two logs cannot be merged, so these managers cannot form a quorum together',
    ...(hasLeader
      ? remedy(
          'once it has stopped by itself, give up its changes by running on that machine:',
          argv`swarmd recover`,
          rejoin('a stock manager does not stop, nor one that knows newer managers, so give them up with:', nodeId),
        )
      : remedy(
          'start all managers, so that those with the same log can elect a leader',
          'if too few are left, give up the changes of the others by running on the one that you want to keep:',
          argv`docker swarm init --force-new-cluster`,
          'if its swarmd has no --engine-api, instead restart it, this once, with --force-new-cluster added',
        )),
  };
}

function stuck({ name, nodeId }: ManagerReport): Diagnosis {
  return {
    severity: 'warning',
    code: 'manager-stuck',
    subject: name,
    what: `manager ${name} answers the leader, but its log does not advance`,
    why: 'it stores no changes, so the swarm survives the loss of one manager fewer',
    ...remedy(
      'check its disk and the network path to it',
      rejoin('if they are fine, or managers went back to disk snapshots, replace its log:', nodeId),
    ),
  };
}

function rejoin(sentence: string, nodeId: string): Remedy {
  return remedy(
    sentence,
    argv`swarmctl node demote ${nodeId}`,
    'and once it is a worker:',
    argv`swarmctl node promote ${nodeId}`,
  );
}
