import { create, ExternalCA_CAProtocol, ExternalCASchema, type ExternalCA } from '../../../api/index.js';
import { cutAt } from '../../../base/index.js';
import { badValue } from '../usage-error.js';
import { splitList } from './csv.js';

/** Parses an external signing service: `protocol=cfssl,url=https://…[,key=value]`. */
export function parseExternalCa(flag: string, text: string): ExternalCA {
  const fields = splitList(flag, text)
    .map((pair) => cutAt(pair, '='))
    .map(([key, value]) => [/^cacert$/i.test(key) ? 'cacert' : key, value] as const);
  const find = (wanted: string): string | undefined =>
    fields.find(([key]) => key.toLowerCase() === wanted)?.[1]?.trim();
  const url = find('url') ?? '';
  if (fields.some(([, value]) => value === undefined) || find('protocol')?.toLowerCase() !== 'cfssl' || url === '') {
    throw badValue(flag, text, 'write protocol=cfssl,url=https://… and further key=value');
  }
  const options = fields.filter(([key]) => !['protocol', 'url'].includes(key.toLowerCase()));
  return create(ExternalCASchema, {
    protocol: ExternalCA_CAProtocol.CFSSL,
    url,
    options: Object.fromEntries(options.map(([key, value]) => [key, value ?? ''])),
  });
}

/**
 * Adds the root certificate from the service's `cacert` file. Without that option, the service is unchanged.
 * @param roots reads the PEM certificates of a file.
 */
export async function withRootOfFile(
  external: ExternalCA,
  roots: (path: string) => Promise<Uint8Array>,
): Promise<ExternalCA> {
  const { cacert, ...options } = external.options;
  if (cacert === undefined) return external;
  return { ...external, options, caCert: await roots(cacert) };
}
