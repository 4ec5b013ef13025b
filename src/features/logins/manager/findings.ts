import type { Finding } from '../../../api/index.js';
import { remedy, shellWord } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { loginsOf, registryServer } from '../model/index.js';

export function loginFindings(tx: ReadTransaction): readonly Finding[] {
  return loginsOf(tx)
    .filter(({ error }) => error !== '')
    .map(({ prefix, helper, error, updatedAtMs }) => ({
      id: `registry:${prefix}`,
      severity: 'warning',
      code: 'login-not-renewed',
      subject: prefix,
      what: `the login for ${prefix} is not renewed`,
      why: `${error}; new tasks get the last token, if this leader has one`,
      ...remedy('make this work on the leader, as the user of swarmd:', [
        'sh',
        '-c',
        `echo ${shellWord(registryServer(prefix))} | ${shellWord(`docker-credential-${helper}`)} get`,
      ]),
      sinceMs: updatedAtMs,
    }));
}
