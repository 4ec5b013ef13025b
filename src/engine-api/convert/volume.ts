import {
  create,
  CapacityRangeSchema,
  DriverSchema,
  TopologyRequirementSchema,
  TopologySchema,
  VolumeAccessMode_BlockVolumeSchema,
  VolumeAccessMode_MountVolumeSchema,
  VolumeAccessMode_Scope as Scope,
  VolumeAccessMode_Sharing as Sharing,
  VolumeAccessModeSchema,
  VolumeInfoSchema,
  VolumePublishStatus_State as State,
  VolumePublishStatusSchema,
  VolumeSecretSchema,
  VolumeSpec_VolumeAvailability as Availability,
  VolumeSpecSchema,
  type Volume,
  type VolumeAccessMode,
  type VolumeSpec,
} from '../../api/index.js';
import type { JsonObject } from '../http/index.js';
import { int64, list, message, optional, text, textMap, texts, timeText, word, type MessageCodec } from './codec.js';
import { annotations, objectHeader } from './common.js';

const scope = word<Scope>([
  ['single', Scope.SINGLE_NODE],
  ['multi', Scope.MULTI_NODE],
]);

const sharing = word<Sharing>([
  ['none', Sharing.NONE],
  ['readonly', Sharing.READ_ONLY],
  ['onewriter', Sharing.ONE_WRITER],
  ['all', Sharing.ALL],
]);

const availability = word<Availability>([
  ['active', Availability.ACTIVE],
  ['pause', Availability.PAUSE],
  ['drain', Availability.DRAIN],
]);

const publishState = word<State>([
  ['pending-publish', State.PENDING_PUBLISH],
  ['published', State.PUBLISHED],
  ['pending-node-unpublish', State.PENDING_NODE_UNPUBLISH],
  ['pending-controller-unpublish', State.PENDING_UNPUBLISH],
]);

const mountVolume = message(VolumeAccessMode_MountVolumeSchema, (field) => [
  field('FsType', 'fsType', text),
  field('MountFlags', 'mountFlags', texts),
]);

/** JSON has one key for each access type. If both are given, the one for mounts wins. */
const accessMode: MessageCodec<VolumeAccessMode> = {
  fromJson: (json) => {
    const mount = optional(mountVolume).decode(json, 'MountVolume');
    const isBlock = json.object('BlockVolume') !== undefined;
    return create(VolumeAccessModeSchema, {
      scope: scope.decode(json, 'Scope'),
      sharing: sharing.decode(json, 'Sharing'),
      ...(isBlock ? { accessType: { case: 'block', value: create(VolumeAccessMode_BlockVolumeSchema) } as const } : {}),
      ...(mount === undefined ? {} : { accessType: { case: 'mount', value: mount } as const }),
    });
  },
  toJson: (mode) => ({
    Scope: scope.encode(mode.scope),
    Sharing: sharing.encode(mode.sharing),
    ...(mode.accessType.case === 'mount' ? { MountVolume: mountVolume.toJson(mode.accessType.value) } : {}),
    ...(mode.accessType.case === 'block' ? { BlockVolume: {} } : {}),
  }),
};

const topology = message(TopologySchema, (field) => [field('Segments', 'segments', textMap)]);

const requirement = message(TopologyRequirementSchema, (field) => [
  field('Requisite', 'requisite', list(topology)),
  field('Preferred', 'preferred', list(topology)),
]);

const capacityRange = message(CapacityRangeSchema, (field) => [
  field('RequiredBytes', 'requiredBytes', int64, 'keep'),
  field('LimitBytes', 'limitBytes', int64, 'keep'),
]);

const secret = message(VolumeSecretSchema, (field) => [
  field('Key', 'key', text, 'keep'),
  field('Secret', 'secret', text, 'keep'),
]);

const clusterVolumeSpec = message(VolumeSpecSchema, (field) => [
  field('Group', 'group', text),
  field('AccessMode', 'accessMode', optional(accessMode)),
  field('AccessibilityRequirements', 'AccessibilityRequirements', optional(requirement)),
  field('CapacityRange', 'capacityRange', optional(capacityRange)),
  field('Secrets', 'secrets', list(secret)),
  field('Availability', 'availability', availability),
]);

const publishStatus = message(VolumePublishStatusSchema, (field) => [
  field('NodeID', 'nodeId', text),
  field('State', 'state', publishState),
  field('PublishContext', 'publishContext', textMap),
]);

const volumeInfo = message(VolumeInfoSchema, (field) => [
  field('CapacityBytes', 'capacityBytes', int64),
  field('VolumeContext', 'volumeContext', textMap),
  field('VolumeID', 'volumeId', text),
  field('AccessibleTopology', 'accessibleTopology', list(topology)),
]);

/** The volume spec in a create request; undefined if the request is not for a cluster volume. */
export function volumeSpecFromJson(json: JsonObject): VolumeSpec | undefined {
  const spec = optional(clusterVolumeSpec).decode(json, 'ClusterVolumeSpec');
  if (spec === undefined) return undefined;
  return {
    ...spec,
    annotations: annotations.fromJson(json),
    driver: create(DriverSchema, { name: json.string('Driver'), options: json.stringMap('DriverOpts') }),
  };
}

/** The availability in an update request; undefined if it has none. */
export function volumeAvailabilityFromJson(json: JsonObject): Availability | undefined {
  const given = json.object('Spec')?.string('Availability') ?? '';
  const known: Readonly<Record<string, Availability>> = {
    active: Availability.ACTIVE,
    pause: Availability.PAUSE,
    drain: Availability.DRAIN,
  };
  return known[given];
}

/** A cluster volume in the engine's list of volumes. */
export function volumeToJson(volume: Volume): Record<string, unknown> {
  const { id, meta, spec = create(VolumeSpecSchema), volumeInfo: info } = volume;
  return {
    ClusterVolume: {
      ...objectHeader(id, meta),
      Spec: clusterVolumeSpec.toJson(spec),
      ...(volume.publishStatus.length === 0
        ? {}
        : { PublishStatus: volume.publishStatus.map((status) => publishStatus.toJson(status)) }),
      ...(info === undefined ? {} : { Info: volumeInfo.toJson(info) }),
    },
    CreatedAt: goTimeText(timeText(meta?.createdAt)),
    Driver: spec.driver?.name ?? '',
    Labels: spec.annotations?.labels ?? {},
    Mountpoint: '',
    Name: spec.annotations?.name ?? '',
    Options: spec.driver?.options ?? {},
    Scope: 'global',
  };
}

/** Converts RFC 3339 to Go's default form of a time. */
function goTimeText(rfc3339: string): string {
  return rfc3339.replace('T', ' ').replace('Z', ' +0000 UTC');
}
