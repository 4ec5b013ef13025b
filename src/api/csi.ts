import { create } from './codec/index.js';
import {
  VolumeAccessMode_Scope as Scope,
  VolumeAccessMode_Sharing as Sharing,
  csi,
  type Secret,
  type VolumeAccessMode,
  type VolumeSecret,
} from './messages.js';

/** Timeout of one call to a plugin, in milliseconds. Source: SwarmKit. */
export const CSI_CALL_TIMEOUT_MS = 15_000;

/** Retry delays for failed work on a volume, and how many volumes of a plugin are processed at once. */
export const CSI_RETRIES = { firstDelayMs: 100, maxDelayMs: 600_000, perLaneMax: 8 } as const;

/** A driver's name without the tag `latest`, which engines add to plugin names and users omit. */
export function csiDriverName(name: string | undefined): string {
  return (name ?? '').replace(/:latest$/, '');
}

/** Converts an access mode to the form that plugins expect. */
export function csiCapability(mode: VolumeAccessMode): csi.VolumeCapability {
  const { accessType } = mode;
  return create(csi.VolumeCapabilitySchema, {
    accessMode: { mode: modeOf(mode) },
    ...(accessType.case === 'block' ? { accessType: { case: 'block', value: {} } } : {}),
    ...(accessType.case === 'mount'
      ? {
          accessType: {
            case: 'mount',
            value: { fsType: accessType.value.fsType, mountFlags: accessType.value.mountFlags },
          },
        }
      : {}),
  });
}

/** Whether nothing may write to a volume of this mode. */
export function isReadOnly(mode: VolumeAccessMode | undefined): boolean {
  return mode?.sharing === Sharing.READ_ONLY;
}

/** The secrets for a volume's driver, by key. Missing secrets are left out. */
export function csiSecrets(
  references: readonly VolumeSecret[],
  find: (secretId: string) => Secret | undefined,
): Record<string, string> {
  const decoder = new TextDecoder();
  return Object.fromEntries(
    references.flatMap(({ key, secret }) => {
      const data = find(secret)?.spec?.data;
      return data === undefined ? [] : [[key, decoder.decode(data)]];
    }),
  );
}

function modeOf({ scope, sharing }: VolumeAccessMode): csi.VolumeCapability_AccessMode_Mode {
  const Mode = csi.VolumeCapability_AccessMode_Mode;
  if (scope === Scope.SINGLE_NODE) {
    return sharing === Sharing.READ_ONLY ? Mode.SINGLE_NODE_READER_ONLY : Mode.SINGLE_NODE_WRITER;
  }
  switch (sharing) {
    case Sharing.READ_ONLY:
      return Mode.MULTI_NODE_READER_ONLY;
    case Sharing.NONE:
    case Sharing.ONE_WRITER:
      return Mode.MULTI_NODE_SINGLE_WRITER;
    case Sharing.ALL:
      return Mode.MULTI_NODE_MULTI_WRITER;
  }
}
