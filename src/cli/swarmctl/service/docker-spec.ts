import { isDeepStrictEqual } from 'node:util';

import { withServiceDefaults, type ServiceSpec } from '../../../api/index.js';
import { carryOver } from '../../../engine-api/convert/carry-over.js';
import { serviceSpecFromJson, serviceSpecToJson } from '../../../engine-api/convert/service.js';
import { ApiVersion, JsonObject, parseJson, printJson } from '../../../engine-api/http/index.js';
import { API_VERSION } from '../../../platform/product.js';

export { parseJson };

const NEWEST = ApiVersion.parse(API_VERSION);

/**
 * Converts a spec in Docker's JSON. `docker service inspect` adds defaults to the `current` spec and omits some fields.
 * Neither counts as a change.
 */
export function dockerSpec(json: object, current: ServiceSpec | undefined): ServiceSpec {
  const given = converted(json, current);
  if (current === undefined) return given;
  const shown = converted(parseJson(printJson(serviceSpecToJson(withServiceDefaults(current), NEWEST))), current);
  return withEdits(current, shown, given) as ServiceSpec;
}

function converted(json: unknown, current: ServiceSpec | undefined): ServiceSpec {
  const name = current?.annotations?.name ?? '';
  const given = serviceSpecFromJson(new JsonObject(json as Record<string, never>, ''), NEWEST, () => name);
  return carryOver(NEWEST, given, current);
}

/** Applies the differences between `shown` and `edited` to `stored`. */
function withEdits(stored: unknown, shown: unknown, edited: unknown): unknown {
  if (isDeepStrictEqual(shown, edited)) return stored;
  if (!isRecord(stored) || !isRecord(shown) || !isRecord(edited) || stored['case'] !== edited['case']) return edited;
  const fields = Object.keys({ ...stored, ...edited }).map((key) => [
    key,
    withEdits(stored[key], shown[key], edited[key]),
  ]);
  return Object.fromEntries(fields.filter(([, value]) => value !== undefined));
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !(Symbol.iterator in value);
}
