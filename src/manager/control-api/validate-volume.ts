import { equals, type DescMessage, type Message } from '@bufbuild/protobuf';

import {
  CapacityRangeSchema,
  DriverSchema,
  TopologyRequirementSchema,
  unlessInternal,
  VolumeAccessModeSchema,
  VolumeSecretSchema,
  VolumeSpecSchema,
  type VolumeSecret,
  type VolumeSpec,
} from '../../api/index.js';
import { invalid } from '../../base/index.js';
import type { ReadTransaction } from '../../store/index.js';
import { counted } from './errors.js';
import { checkKnownValues } from './known-values.js';

/** Checks the spec of a new volume. @throws SwarmError InvalidArgument that names the field. */
export function validateVolumeSpec(spec: VolumeSpec | undefined): asserts spec is VolumeSpec {
  if (spec === undefined) throw invalid('spec must not be nil');
  if (spec.driver === undefined) throw invalid('driver must be specified');
  if ((spec.annotations?.name ?? '') === '') throw invalid('meta: name must be provided');
  const mode = spec.accessMode;
  if (mode === undefined) throw invalid('AccessMode must not be nil');
  if (mode.accessType.case === undefined) {
    throw invalid('Volume AccessMode must specify either Mount or Block access type');
  }
  checkKnownValues(VolumeSpecSchema, spec);
  const { requiredBytes, limitBytes } = spec.capacityRange ?? { requiredBytes: 0n, limitBytes: 0n };
  if (requiredBytes < 0n) throw invalid('capacity_range.required_bytes must not be negative');
  if (limitBytes < 0n) throw invalid('capacity_range.limit_bytes must not be negative');
  if (limitBytes > 0n && limitBytes < requiredBytes) {
    throw invalid('capacity_range.limit_bytes must be at least required_bytes, or 0 for no limit');
  }
}

/** Refuses a volume with secrets that do not exist, and names all of them. */
export function checkSecrets(tx: ReadTransaction, secrets: readonly VolumeSecret[]): void {
  const missing = secrets.filter(({ secret }) => unlessInternal(tx.get('secret', secret)) === undefined);
  if (missing.length === 0) return;
  throw invalid(`${counted('secret', missing.length)} not found: ${missing.map(({ secret }) => secret).join(', ')}`);
}

/** Refuses a change of anything but labels and availability. */
export function checkUnchanged(present: VolumeSpec, given: VolumeSpec): void {
  const same: readonly (readonly [string, boolean])[] = [
    ['Name', (present.annotations?.name ?? '') === (given.annotations?.name ?? '')],
    ['Group', present.group === given.group],
    [
      'AccessibilityRequirements',
      equal(TopologyRequirementSchema, present.AccessibilityRequirements, given.AccessibilityRequirements),
    ],
    ['Driver', equal(DriverSchema, present.driver, given.driver)],
    ['AccessMode', equal(VolumeAccessModeSchema, present.accessMode, given.accessMode)],
    ['Secrets', sameSecrets(present.secrets, given.secrets)],
    ['CapacityRange', equal(CapacityRangeSchema, present.capacityRange, given.capacityRange)],
  ];
  const changed = same.find(([, isSame]) => !isSame)?.[0];
  if (changed !== undefined) throw invalid(`${changed} cannot be updated`);
  checkKnownValues(VolumeSpecSchema, given);
}

function sameSecrets(a: readonly VolumeSecret[], b: readonly VolumeSecret[]): boolean {
  return a.length === b.length && a.every((secret, index) => equal(VolumeSecretSchema, secret, b[index]));
}

function equal(schema: DescMessage, a: Message | undefined, b: Message | undefined): boolean {
  return a === undefined || b === undefined ? a === b : equals(schema, a, b);
}
