import { X509Certificate } from 'node:crypto';

import type { UserChange } from '../../api/index.js';
import { Code, errorText, SwarmError, type Disk } from '../../base/index.js';
import { WEB_CRYPTO } from '../../platform/crypto/crypto.js';

const FILES = ['ca.pem', 'cert.pem', 'key.pem'];

/**
 * Makes a key, has it certified, and writes the files that `DOCKER_CERT_PATH` names. The key is written first, so that
 * an unusable directory changes nothing in the swarm.
 */
export async function writeUserFiles(
  { disk, directory, name }: { readonly disk: Disk; readonly directory: string; readonly name: string },
  certify: (csr: string) => Promise<UserChange>,
): Promise<UserChange> {
  // Import on demand: the library for certificates is large.
  const { createUserKey, USER_CA_SUBJECT } = await import('../../ca/index.js');
  const { key, csr } = await createUserKey(WEB_CRYPTO);
  const write = (file: string, text: string): Promise<void> =>
    disk.writeFileAtomic(`${directory}/${file}`, Buffer.from(text), 0o600);
  try {
    await disk.makeDirectory(directory, 0o700);
    const taken = (await disk.list(directory)).find((entry) => FILES.includes(entry.name));
    const old = await disk
      .readFile(`${directory}/cert.pem`)
      .then((pem) => new X509Certificate(pem))
      .catch(() => undefined);
    const isTheirs = old?.issuer === USER_CA_SUBJECT && old.subject.toLowerCase().endsWith(`cn=${name.toLowerCase()}`);
    if (taken !== undefined && !isTheirs) throw new Error(`it has a ${taken.name} that is not of user ${name}`);
    await write('key.pem.new', key);
  } catch (cause) {
    throw new SwarmError(Code.FAILED_PRECONDITION, `--out ${directory}: ${errorText(cause)}; name another directory`, {
      cause,
    });
  }
  try {
    const change = await certify(csr);
    await write('cert.pem', change.certificate);
    await write('ca.pem', change.caCertificate);
    await disk.rename(`${directory}/key.pem.new`, `${directory}/key.pem`);
    return change;
  } finally {
    await disk.remove(`${directory}/key.pem.new`);
  }
}
