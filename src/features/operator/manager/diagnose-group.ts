import { nodeFindingId, type Examination, type ExamineResponse, type MemberExamination } from '../../../api/index.js';
import { argv, counted, remedy, type Remedy } from '../../../base/index.js';
import { diagnoseCause } from './diagnose-cause.js';
import type { Diagnosis, ManagerReport } from './diagnosis.js';

/** Maximum number of entries that a follower may be behind: some seconds of writes at full speed. */
const LAG_ENTRIES_MAX = 1_000n;

/** More managers than this make every write slower, but the cluster no safer. Source: Docker's advice. */
const MANAGERS_MAX = 7;

/** A manager may not know the workers, so the advice names both ways. */
function addManager(sentence: string): Remedy {
  return remedy(sentence, argv`swarmctl node add HOST --manager`, 'or for a worker', argv`swarmctl node promote NODE`);
}

/** The manager that was asked, then the others in the order of their Raft ids. */
export function reportsOf({ self, members }: ExamineResponse): readonly ManagerReport[] {
  if (self === undefined) return [];
  const { raftId, nodeId, addr } = self;
  const nameOf = (member: { readonly nodeId: string; readonly addr: string }): string => {
    const hostname = hostnameOf(self, member.nodeId);
    return member.addr === '' ? hostname : `${hostname} (${member.addr})`;
  };
  return [
    { raftId, nodeId, name: nameOf({ nodeId, addr }), addr, program: 'ours', answers: true, error: '' },
    ...members.map((member) => ({
      raftId: member.raftId,
      nodeId: member.nodeId,
      name: nameOf(member),
      addr: member.addr,
      program: member.program,
      answers: doesAnswer(member),
      error: member.error === '' && !doesAnswer(member) ? `its Raft says ${member.health || 'nothing'}` : member.error,
    })),
  ];
}

/** Hostname of a manager's node, if the manager that was asked knows it; otherwise the node id. */
export function hostnameOf({ seen }: Pick<Examination, 'seen'>, nodeId: string): string {
  return seen.find((member) => member.nodeId === nodeId && member.hostname !== '')?.hostname ?? nodeId;
}

function doesAnswer({ examination, health, error }: MemberExamination): boolean {
  return error === '' && (examination !== undefined || health === 'SERVING');
}

/** Finds what is wrong with the managers as a group. */
export function diagnoseGroup(response: ExamineResponse): readonly Diagnosis[] {
  const { self } = response;
  if (self === undefined) return [];
  const reports = reportsOf(response);
  return [
    ...quorum(self, reports),
    ...managerCount(reports),
    ...reports.flatMap(
      (report) => diagnoseCause(report, response) ?? (report.answers ? [] : unreachable(report, reports, self)),
    ),
    ...locked(self),
    ...oneSided(response, reports),
    ...leaderless(response, reports),
    ...disagreement(response, reports),
    ...lag(response, reports),
    ...mixedVersions(response, reports),
  ];
}

function quorum(self: Examination, reports: readonly ManagerReport[]): readonly Diagnosis[] {
  const total = reports.length;
  const reachable = reports.filter(({ answers }) => answers).length;
  const needed = Math.floor(total / 2) + 1;
  const headcount = `${counted(total, 'manager')}, ${reachable} reachable`;
  if (reachable < needed) return [quorumLost(headcount, needed - reachable, reports)];
  if (self.leaderId === 0n || self.lostQuorum) {
    return [
      {
        severity: 'critical',
        code: 'no-leader',
        subject: '',
        what: `${headcount}, but none of them leads`,
        why: 'nothing can be changed and failed tasks are not replaced until a leader is elected; this takes seconds, unless managers do not reach each other',
        ...remedy(
          'ask again in ten seconds:',
          argv`swarmctl cluster doctor`,
          'then check that every manager reaches the port of every other',
        ),
      },
    ];
  }
  if (reachable === needed && total > 1) {
    const silent = reports.find(({ answers }) => !answers);
    return [
      {
        severity: 'warning',
        code: 'no-margin',
        subject: '',
        what: `${headcount}: losing one${reachable < total ? ' more' : ''} stops the swarm`,
        why: `${needed} of ${total} must work for anything to be changed`,
        ...addManager(
          reachable < total ? 'bring back the managers that do not answer, or replace them:' : 'add a manager:',
        ),
        ...(silent && { causeId: nodeFindingId(silent.nodeId) }),
      },
    ];
  }
  if (total > 1) return [];
  return [
    {
      severity: 'note',
      code: 'single-manager',
      subject: '',
      what: '1 manager: losing it stops the swarm',
      why: 'no other manager has its state',
      ...remedy(
        addManager('add two more managers:'),
        'and unless the swarm backs itself up already:',
        argv`swarmctl cluster backup --to restic.env --recovery-file FILE`,
      ),
    },
  ];
}

function quorumLost(headcount: string, missing: number, reports: readonly ManagerReport[]): Diagnosis {
  const gone = reports.filter(({ answers }) => !answers).map(({ name }) => name);
  return {
    severity: 'critical',
    code: 'quorum-lost',
    subject: '',
    what: `${headcount}: ${missing} more must come back before anything can be changed`,
    why: 'running tasks keep running, but nothing is replaced, updated or scheduled',
    ...remedy(
      `start swarmd or docker on ${gone.join(', ')}`,
      'if they are permanently lost, save what is here with',
      argv`swarmctl cluster backup FILE`,
      'then make this manager the only one, on its machine:',
      argv`docker swarm init --force-new-cluster`,
      'if its swarmd has no --engine-api, instead restart it, this once, with --force-new-cluster added',
    ),
  };
}

function managerCount(reports: readonly ManagerReport[]): readonly Diagnosis[] {
  const total = reports.length;
  if (total > MANAGERS_MAX) {
    return [
      {
        severity: 'warning',
        code: 'too-many-managers',
        subject: '',
        what: counted(total, 'manager'),
        why: `every write waits for ${Math.floor(total / 2) + 1} of them`,
        ...remedy(`keep ${MANAGERS_MAX} or fewer:`, argv`swarmctl node demote NODE`),
      },
    ];
  }
  if (total % 2 !== 0) return [];
  return [
    {
      severity: 'warning',
      code: 'even-number',
      subject: '',
      what: `${counted(total, 'manager')}, an even number`,
      why: `${Math.floor((total - 2) / 2)} may fail, just as with ${counted(total - 1, 'manager')}, and the more there are the likelier one does`,
      ...remedy(addManager('add one:'), 'or remove one:', argv`swarmctl node demote NODE`),
    },
  ];
}

function unreachable(
  { name, nodeId, error, raftId }: ManagerReport,
  reports: readonly ManagerReport[],
  self: Examination,
): Diagnosis {
  const others = reports.filter((report) => report.answers && report.raftId !== raftId).length;
  const remain = others > Math.floor(reports.length / 2);
  const hostname = hostnameOf(self, nodeId);
  const node = self.seen.filter((member) => member.hostname === hostname).length === 1 ? hostname : nodeId;
  const removal = remedy(
    'if it is permanently lost:',
    argv`swarmctl node demote ${node}`,
    'then',
    argv`swarmctl node rm --force ${node}`,
  );
  return {
    severity: 'warning',
    code: 'manager-unreachable',
    subject: name,
    what: `manager ${name} does not answer: ${error}`,
    why: 'it does not count towards the quorum',
    ...remedy(
      'start it, or check the network path to its port',
      stoppedManagerRemedy(self.autolock),
      remain && removal,
    ),
    causeId: nodeFindingId(nodeId),
  };
}

/** What else can keep a manager from answering. */
export function stoppedManagerRemedy(hasAutolock: boolean): Remedy {
  return remedy(
    'if its log reports damage or lost entries, run there:',
    argv`swarmd recover`,
    hasAutolock && remedy('if it runs, it may wait for its unlock key, so run there:', argv`docker swarm unlock`),
    hasAutolock && 'if the key was rotated while it was away, it needs the key from before',
  );
}

/** One note for all managers if autolock is on. Managers whose keys differ get findings of their own. */
function locked({ autolock }: Examination): readonly Diagnosis[] {
  if (!autolock) return [];
  return [
    {
      severity: 'note',
      code: 'locked',
      subject: '',
      what: 'managers have autolock enabled',
      why: 'after a restart each waits for the unlock key',
      ...remedy('keep the key where you find it when no manager runs:', argv`swarmctl cluster unlock-key`),
    },
  ];
}

/** Whether a manager's log has diverged. Such managers ignore each other, which must not be blamed on the network. */
function hasDiverged({ replicationFault }: Examination['seen'][number]): boolean {
  return replicationFault === 'diverged';
}

/** Managers that cannot reach one that answers here: the network works in one direction only, or not for all. */
function oneSided(response: ExamineResponse, reports: readonly ManagerReport[]): readonly Diagnosis[] {
  const answering = new Map(reports.filter(({ answers }) => answers).map((report) => [report.raftId, report]));
  return examined(response, reports).flatMap(({ examination, name }) =>
    examination.seen
      .filter((seen) => !hasDiverged(seen))
      .filter(({ raftId, reachable }) => raftId !== examination.raftId && !reachable && answering.has(raftId))
      .map(
        ({ raftId }): Diagnosis => ({
          severity: 'warning',
          code: 'one-sided',
          detail: raftId.toString(16),
          subject: name,
          what: `manager ${name} does not reach ${answering.get(raftId)?.name ?? ''}, which answers here`,
          why: 'the network works for some managers or in one direction only: elections may follow one another',
          ...remedy('check firewalls and routes between the two, in both directions, for the port of the remote API'),
        }),
      ),
  );
}

/** Managers that are looking for a leader, although the one that was asked has one. */
function leaderless(response: ExamineResponse, reports: readonly ManagerReport[]): readonly Diagnosis[] {
  if (response.self === undefined || response.self.leaderId === 0n) return [];
  return examined(response, reports)
    .filter(({ examination }) => examination.leaderId === 0n && !examination.seen.some(hasDiverged))
    .map(
      ({ name, examination }): Diagnosis => ({
        severity: 'warning',
        code: 'hears-no-leader',
        subject: name,
        what: `manager ${name} sees no leader (${examination.role} in term ${examination.term})`,
        why: 'it does not count towards the quorum, and its attempts at an election may disturb the others',
        ...remedy(
          'check firewalls and routes between it and the leader, in both directions, for the port of the remote API',
        ),
      }),
    );
}

function disagreement(response: ExamineResponse, reports: readonly ManagerReport[]): readonly Diagnosis[] {
  const views = examined(response, reports).filter(({ examination }) => examination.leaderId !== 0n);
  const leaders = new Set(views.map(({ examination }) => examination.leaderId));
  if (leaders.size < 2) return [];
  const newest = views.reduce((a, b) => (b.examination.term > a.examination.term ? b : a));
  const statements = views.map(
    ({ name, examination }) => `${name} follows ${examination.leaderId.toString(16)} in term ${examination.term}`,
  );
  return [
    {
      severity: 'warning',
      code: 'different-leaders',
      subject: '',
      what: `managers do not agree on the leader: ${statements.join('; ')}`,
      why: `term ${newest.examination.term} is the newest; managers behind it have not heard of its election`,
      ...remedy(
        'ask again in ten seconds:',
        argv`swarmctl cluster doctor`,
        'if it persists, check the network between the managers',
      ),
    },
  ];
}

function lag(response: ExamineResponse, reports: readonly ManagerReport[]): readonly Diagnosis[] {
  const others = new Set(response.self?.seen.filter(hasDiverged).map(({ raftId }) => raftId));
  const all = examined(response, reports).filter(({ examination }) => !others.has(examination.raftId));
  const committed = all.reduce((max, { examination }) => {
    return examination.committedIndex > max ? examination.committedIndex : max;
  }, 0n);
  return all
    .filter(({ examination }) => committed - examination.appliedIndex > LAG_ENTRIES_MAX)
    .map(
      ({ name, examination }): Diagnosis => ({
        severity: 'warning',
        code: 'behind',
        subject: name,
        what: `manager ${name} is ${committed - examination.appliedIndex} entries behind`,
        why: 'a quorum that needs it is as slow as it is, and it would lead only after it has caught up',
        ...remedy('check its disk, its CPU and the network path to it; if the number does not fall, restart it'),
      }),
    );
}

function mixedVersions(response: ExamineResponse, reports: readonly ManagerReport[]): readonly Diagnosis[] {
  const stock = reports.filter(({ program }) => program === 'stock');
  const versions = new Set(examined(response, reports).map(({ examination }) => examination.version));
  const findings: Diagnosis[] = [];
  if (stock.length > 0) {
    findings.push({
      severity: 'note',
      code: 'stock-managers',
      subject: '',
      what: `stock managers: ${stock.map(({ name }) => name).join(', ')}`,
      why: 'they report few details, and elections use their slower timing',
      ...remedy('none; when all managers run swarmd, elections take about a second'),
    });
  }
  if (versions.size > 1) {
    findings.push({
      severity: 'note',
      code: 'different-versions',
      subject: '',
      what: `managers run different versions: ${[...versions].sort().join(', ')}`,
      why: 'fine during an upgrade',
      ...remedy('complete the upgrade'),
    });
  }
  return findings;
}

/** The managers that run this program and responded, with their responses. */
export function examined(
  { self, members }: ExamineResponse,
  reports: readonly ManagerReport[],
): readonly { readonly name: string; readonly examination: Examination }[] {
  return [self, ...members.map(({ examination }) => examination)].flatMap((examination, at) =>
    examination === undefined ? [] : [{ name: reports[at]?.name ?? '', examination }],
  );
}
