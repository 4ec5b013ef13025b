import { Tunnels, type Finding, type ManagerListeners, type NodeCopy, type ProblemReport } from '../api/index.js';
import { featureLog, type Clock, type Disk, type Logger, type Supervisor } from '../base/index.js';
import { rootIssuer, type KeyFiles, type SecurityConfig } from '../ca/index.js';
import type { RaftGroup } from '../consensus/group/index.js';
import { diskDiagnoses } from '../features/disks/manager/index.js';
import {
  examinationRule,
  findingFrom,
  findingsResponse,
  FindingsWatch,
  type FindingRule,
} from '../features/findings/manager/index.js';
import { ImageSupply } from '../features/images/manager/index.js';
import {
  diagnose,
  examineAll,
  LoopDelayWindow,
  operatorService,
  type DashboardLink,
  type DiskMeter,
  type OperatorDeps,
  type SecurityFacts,
} from '../features/operator/manager/index.js';
import type { PathChecks } from '../features/paths/manager/index.js';
import type { UsageServer } from '../features/usage/manager/index.js';
import { unservedUsers } from '../features/users/manager/index.js';
import { createClient, LocalChannel, type BoundService, type RpcNetwork } from '../rpc/index.js';
import type { ReplicatedStore } from '../store/index.js';
import { reportingBugs } from './feature-parts.js';

export interface ManagerOperatorDeps extends Pick<OperatorDeps, 'lostAddress' | 'sourceHost'> {
  readonly heapBytes?: number | undefined;
  readonly supervisor?: Supervisor | undefined;
  readonly stateDir: string;
  readonly group: RaftGroup;
  readonly store: ReplicatedStore;
  /** Measures the disk of the log. */
  readonly meter: DiskMeter;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Logger;
  readonly network: RpcNetwork;
  readonly security: SecurityConfig;
  readonly keyFiles: Pick<KeyFiles, 'kek'>;
  readonly networkProblems: () => ReadonlyMap<string, ProblemReport>;
  readonly nodeCopies: () => readonly NodeCopy[];
  readonly disks: UsageServer['disks'];
  readonly paths: () => PathChecks;
  readonly portFindings: () => readonly Finding[];
  readonly localServices: () => readonly BoundService[];
  readonly findingRules: () => readonly FindingRule[];
  readonly loopDelay?: { read(): { readonly maxMs: number } };
  readonly productVersion?: string;
  readonly dashboardLink?: DashboardLink;
  readonly listeners?: ManagerListeners | undefined;
}

/** The Operator service of a manager, and its list of findings. Each manager, leader or follower, answers for itself. */
export function managerOperator(deps: ManagerOperatorDeps): {
  readonly service: BoundService;
  readonly findings: FindingsWatch;
} {
  const { stateDir, group, store, meter, disk, clock, log, network, security } = deps;
  const loop = new LoopDelayWindow({ clock, source: deps.loopDelay ?? { read: () => ({ maxMs: 0 }) } });
  const operator: OperatorDeps = {
    group,
    store,
    network,
    identity: security,
    clock,
    log,
    version: deps.productVersion ?? '',
    ...(deps.dashboardLink === undefined ? {} : { dashboardLink: deps.dashboardLink }),
    listeners: deps.listeners,
    lostAddress: deps.lostAddress,
    sourceHost: deps.sourceHost,
    networkProblems: deps.networkProblems,
    nodeCopies: deps.nodeCopies,
    pathFindings: () => findingsResponse(deps.paths().findings).findings,
    portFindings: () => findingsResponse(deps.portFindings()).findings,
    security: () => securityFacts(deps),
    figures: async () => ({
      sync: meter.figures(),
      freeBytes: await disk.freeBytes(stateDir),
      loopDelayMaxMs: loop.maxMs(),
    }),
    listFindings: async (fresh, signal) => findingsResponse(await findings.list(signal, fresh)),
  };
  const tunnels = () =>
    group.status().leaderId === 0n
      ? undefined
      : createClient(Tunnels, new LocalChannel(deps.localServices(), () => security.peer, { clock }));
  const supply = new ImageSupply({ store, clock, tunnels });
  const findingsLog = featureLog(deps.supervisor, 'findings', log.child({ module: 'findings' }));
  const findings = new FindingsWatch({
    store,
    clock,
    log: findingsLog,
    heapBytes: deps.heapBytes,
    rules: () => [
      examinationRule(async (signal) => {
        const [examined, ofImages] = await Promise.all([examineAll(operator, signal), supply.examine(signal)]);
        deps.paths().follow(examined);
        const { self, members } = examined;
        const leader =
          self?.role === 'leader' ? self : members.find(({ raftId }) => raftId === self?.leaderId)?.examination;
        return [
          ...diagnose(examined, clock.nowMs()),
          ...store.view((tx) => [...diskDiagnoses(tx, deps.disks()), ...unservedUsers(tx, examined)]),
          ...ofImages,
          ...(leader?.portFindings.map(findingFrom) ?? []),
        ];
      }),
      ...deps.findingRules(),
    ],
    standing: () => standingOf(group),
  });
  return { service: reportingBugs(operatorService(operator), findingsLog), findings };
}

function standingOf(group: RaftGroup): string {
  const { leaderId, hasLostQuorum, members } = group.status();
  return [leaderId, hasLostQuorum, ...members.map(({ reachable }) => reachable)].join();
}

function securityFacts({ security, keyFiles }: ManagerOperatorDeps): SecurityFacts {
  const [leaf] = security.credentials.pair.chain;
  return {
    certificateBeginsMs: leaf.notBeforeMs,
    certificateExpiresMs: leaf.notAfterMs,
    rootExpiresMs: security.rootCa.expiresMs,
    lockedAtRest: keyFiles.kek.key !== undefined,
    issuerOf: rootIssuer,
  };
}
