import type { ConfigSpec, SecretSpec } from '../../api/index.js';
import { invalid } from '../../base/index.js';
import { missing } from './errors.js';
import { validatePayloadAnnotations } from './validate-annotations.js';

/** Secret data must be shorter than this: 500 KiB. Source: SwarmKit. */
const SECRET_BYTES_LIMIT = 500 * 1024;

/** Config data must be shorter than this: 1,000 KiB. Source: SwarmKit. */
const CONFIG_BYTES_LIMIT = 1000 * 1024;

export function validateSecretSpec(spec: SecretSpec | undefined): asserts spec is SecretSpec {
  if (spec === undefined) throw missing('spec');
  validatePayloadAnnotations(spec.annotations);
  if (spec.driver === undefined) validateData('secret', spec.data, SECRET_BYTES_LIMIT);
  else if (spec.driver.name === '') throw invalid('secret driver must have a name');
}

export function validateConfigSpec(spec: ConfigSpec | undefined): asserts spec is ConfigSpec {
  if (spec === undefined) throw missing('spec');
  validatePayloadAnnotations(spec.annotations);
  validateData('config', spec.data, CONFIG_BYTES_LIMIT);
}

function validateData(kind: string, data: Uint8Array, limit: number): void {
  if (data.length === 0 || data.length >= limit) {
    throw invalid(`${kind} data must be larger than 0 and less than ${limit} bytes`);
  }
}
