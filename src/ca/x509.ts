// The library takes 3 MiB and a tenth of a second to load. Only what signs certificates imports it, so workers do not.
// The folder's index leaves this file out, because the package's types must not need the library's.
// The polyfill must be loaded first.
import './reflect-polyfill.js';
import { isIP } from 'node:net';
import * as x509 from '@peculiar/x509';

import type { Certificate } from './certificate.js';

export { x509 };

/** A certificate as the library reads it, for creating others that resemble it. */
export function toX509({ native }: Certificate): x509.X509Certificate {
  return new x509.X509Certificate(Uint8Array.from(native.raw));
}

export function alternativeNames(names: readonly string[]): x509.Extension {
  return new x509.SubjectAlternativeNameExtension(
    names.map((value) => ({ type: isIP(value) === 0 ? ('dns' as const) : ('ip' as const), value })),
  );
}
