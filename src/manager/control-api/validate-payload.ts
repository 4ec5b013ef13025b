import type { ConfigSpec, SecretSpec } from '../../api/index.js';
import { invalid } from '../../base/index.js';
import { missing } from './errors.js';
import { validatePayloadAnnotations } from './validate-annotations.js';

/** The data must be shorter than this. Source: SwarmKit. */
export const PAYLOAD_BYTES_LIMITS = { secrets: 500 * 1024, configs: 1000 * 1024 } as const;

export function validateSecretSpec(spec: SecretSpec | undefined): asserts spec is SecretSpec {
  if (spec === undefined) throw missing('spec');
  validatePayloadAnnotations(spec.annotations);
  if (spec.driver === undefined) validateData('secret', spec.data, PAYLOAD_BYTES_LIMITS.secrets);
  else if (spec.driver.name === '') throw invalid('secret driver must have a name');
}

export function validateConfigSpec(spec: ConfigSpec | undefined): asserts spec is ConfigSpec {
  if (spec === undefined) throw missing('spec');
  validatePayloadAnnotations(spec.annotations);
  validateData('config', spec.data, PAYLOAD_BYTES_LIMITS.configs);
}

function validateData(kind: string, data: Uint8Array, limit: number): void {
  if (data.length === 0 || data.length >= limit) {
    throw invalid(`${kind} data must be larger than 0 and less than ${limit} bytes`);
  }
}
