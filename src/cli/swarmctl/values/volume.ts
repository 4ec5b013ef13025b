import {
  create,
  CapacityRangeSchema,
  DriverSchema,
  Mount_Type,
  MountSchema,
  TopologyRequirementSchema,
  TopologySchema,
  VolumeAccessMode_BlockVolumeSchema,
  VolumeAccessMode_MountVolumeSchema,
  VolumeAccessMode_Scope,
  VolumeAccessMode_Sharing,
  VolumeAccessModeSchema,
  VolumeSpec_VolumeAvailability,
  type CapacityRange,
  type Driver,
  type Mount,
  type Topology,
  type TopologyRequirement,
  type VolumeAccessMode,
} from '../../../api/index.js';
import { cutAt } from '../../../base/index.js';
import { badValue, UsageError } from '../usage-error.js';
import { parseSize } from './amounts.js';
import { parseChoice } from './choice.js';
import { parseOptions } from './pairs.js';

export const AVAILABILITIES: Readonly<Record<string, VolumeSpec_VolumeAvailability>> = {
  active: VolumeSpec_VolumeAvailability.ACTIVE,
  pause: VolumeSpec_VolumeAvailability.PAUSE,
  drain: VolumeSpec_VolumeAvailability.DRAIN,
};

/** Whether tasks on one or on several nodes may use a volume at the same time. */
export const SCOPES: Readonly<Record<string, VolumeAccessMode_Scope>> = {
  single: VolumeAccessMode_Scope.SINGLE_NODE,
  multi: VolumeAccessMode_Scope.MULTI_NODE,
};

/** How tasks may share a volume. */
export const SHARINGS: Readonly<Record<string, VolumeAccessMode_Sharing>> = {
  none: VolumeAccessMode_Sharing.NONE,
  readonly: VolumeAccessMode_Sharing.READ_ONLY,
  onewriter: VolumeAccessMode_Sharing.ONE_WRITER,
  all: VolumeAccessMode_Sharing.ALL,
};

/** Flags for a new volume. */
export interface VolumeFlags {
  readonly driver?: string;
  readonly opt?: readonly string[];
  readonly type: string;
  readonly fsType?: string;
  readonly mountFlag?: readonly string[];
  readonly scope: string;
  readonly sharing: string;
  readonly requiredBytes?: string;
  readonly limitBytes?: string;
  readonly topologyRequired?: readonly string[];
  readonly topologyPreferred?: readonly string[];
}

export function volumeDriver({ driver, opt = [] }: VolumeFlags): Driver {
  if (driver === undefined || driver === '') {
    throw new UsageError('volume create: --driver must be given: the name of a CSI plugin');
  }
  return create(DriverSchema, { name: driver, options: parseOptions('--opt', opt) });
}

export function volumeAccessMode(flags: VolumeFlags): VolumeAccessMode {
  const kind = parseChoice('--type', flags.type, { mount: 'mount', block: 'block' } as const);
  if (kind === 'block' && (flags.fsType !== undefined || flags.mountFlag !== undefined)) {
    throw new UsageError('--fs-type and --mount-flag: only valid with --type mount');
  }
  const { fsType = '', mountFlag = [] } = flags;
  return create(VolumeAccessModeSchema, {
    scope: parseChoice('--scope', flags.scope, SCOPES),
    sharing: parseChoice('--sharing', flags.sharing, SHARINGS),
    accessType:
      kind === 'block'
        ? { case: 'block', value: create(VolumeAccessMode_BlockVolumeSchema) }
        : {
            case: 'mount',
            value: create(VolumeAccessMode_MountVolumeSchema, { fsType, mountFlags: [...mountFlag] }),
          },
  });
}

/** Undefined if the flags set no capacity. */
export function volumeCapacity({ requiredBytes, limitBytes }: VolumeFlags): CapacityRange | undefined {
  if (requiredBytes === undefined && limitBytes === undefined) return undefined;
  return create(CapacityRangeSchema, {
    requiredBytes: requiredBytes === undefined ? 0n : parseSize('--required-bytes', requiredBytes),
    limitBytes: limitBytes === undefined ? 0n : parseSize('--limit-bytes', limitBytes),
  });
}

/** Where the volume must or should be accessible; undefined if the flags do not say. */
export function volumeTopology(flags: VolumeFlags): TopologyRequirement | undefined {
  const { topologyRequired = [], topologyPreferred = [] } = flags;
  if (topologyRequired.length + topologyPreferred.length === 0) return undefined;
  return create(TopologyRequirementSchema, {
    requisite: topologyRequired.map((text) => topologyOf('--topology-required', text)),
    preferred: topologyPreferred.map((text) => topologyOf('--topology-preferred', text)),
  });
}

/** Parses a mount of a cluster volume, `volume:target[:ro]`, or of any volume in a group, `group:name:target[:ro]`. */
export function parseClusterVolume(flag: string, text: string): Mount {
  const [, source = '', target = '', readonly] = /^((?:group:)?[^:]+):(\/[^:]*)(:ro)?$/.exec(text) ?? [];
  if (source === '' || target === '') {
    throw badValue(flag, text, 'write volume:target, group:name:target or either with :ro, such as data:/data');
  }
  return create(MountSchema, { type: Mount_Type.CLUSTER, source, target, readonly: readonly !== undefined });
}

function topologyOf(flag: string, text: string): Topology {
  const segments = text.split(',').map((pair) => {
    const [key, value] = cutAt(pair, '=');
    if (key === '' || value === undefined) throw badValue(flag, text, 'write segments such as region=r1,zone=z1');
    return [key, value] as const;
  });
  return create(TopologySchema, { segments: Object.fromEntries(segments) });
}
