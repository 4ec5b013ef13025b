import { CopyStanding, DataCopy_Kind, type Service, type ServiceSpec } from '../../../api/index.js';
import { argv, commandLine, listOf } from '../../../base/index.js';
import type { Connection } from '../../connection.js';
import { asksForRecord, isPerSlot, volumePatterns, volumesOfService } from '../model/index.js';
import { listCopies } from './copies.js';

/** The volumes of new slots that nodes have, although the swarm has no record of them. */
export interface FoundSlotVolumes {
  /** For the volumes that several nodes have, so that none can be chosen. */
  readonly warnings: readonly string[];
  /** Assigns the other volumes to their nodes. Call it before the service is scaled. */
  assign(): Promise<void>;
}

/** Asks the nodes for the volumes of the slots that a service gets if it is scaled up to this spec. */
export async function findSlotVolumes(
  connection: Connection,
  service: Service,
  spec: ServiceSpec,
): Promise<FoundSlotVolumes> {
  const volumes = await volumesOfNewSlots(connection, service, { ...service, spec });
  const { copies = [] } = (volumes.length > 0 && (await listCopies(connection, { volumes }))) || {};
  const ofVolumes = [...Map.groupBy(copies, ({ volume }) => volume).values()];
  const unrecorded = ofVolumes
    .filter((all) => all.every(({ standing }) => standing !== CopyStanding.CURRENT))
    .map((all) =>
      all.filter(
        ({ kind, isOutdated, standing }) =>
          kind === DataCopy_Kind.VOLUME && !isOutdated && standing !== CopyStanding.CONTAINED,
      ),
    );
  const warnings = unrecorded.flatMap(([first, ...others]) => {
    if (first === undefined || others.length === 0) return [];
    const nodes = listOf([first, ...others].map(({ hostname }) => hostname));
    const assign = commandLine(argv`swarmctl data assign ${first.volume} --node NODE`);
    return `${nodes} each have a volume ${first.volume}, and its replica may get any or none: choose with ${assign}`;
  });
  const assign = async (): Promise<void> => {
    for (const { volume, nodeId } of unrecorded.filter(({ length }) => length === 1).flat())
      await connection.data.assignData({ volumes: [volume], nodeId, keepOutdated: true }, connection.call);
  };
  return { warnings, assign };
}

async function volumesOfNewSlots(
  { control, call }: Connection,
  old: Service,
  next: Service,
): Promise<readonly string[]> {
  if (replicasOf(next) <= replicasOf(old) || !volumePatterns(next).some(isPerSlot)) return [];
  const { tasks } = await control.listTasks({ filters: { serviceIds: [old.id] } }, call);
  const known = new Set([...volumesOfService(old, tasks), ...volumePatterns(next)]);
  return volumesOfService(next, tasks).filter((volume) => !known.has(volume) && asksForRecord(next, volume));
}

function replicasOf({ spec }: Service): bigint {
  return spec?.mode.case === 'replicated' ? spec.mode.value.replicas : 0n;
}
