import { freePort } from '../lab/free-port.js';
import type { Lab } from '../lab/lab.js';
import { eventually } from '../networks/probes.js';
import { Program } from '../lab/program.js';
import { MINIO } from '../runner/requirements.js';

const KEYS = { id: 'backups', secret: 'the-secret-key' };

export interface S3Server {
  /** The text of a restic.env. The bucket need not exist. */
  resticEnv(bucket: string, changes?: Readonly<Record<string, string>>): string;
}

/** Starts MinIO, which outlives every node. Tasks reach it at the address of their `TestNetwork`. */
export async function startS3Server(lab: Lab, address: string): Promise<S3Server> {
  const endpoint = `${address}:${await freePort(address)}`;
  const directory = lab.makeDirectory('s3');
  const env = { MINIO_ROOT_USER: KEYS.id, MINIO_ROOT_PASSWORD: KEYS.secret, MINIO_BROWSER: 'off', MINIO_UPDATE: 'off' };
  const args = ['server', '--quiet', '--address', endpoint, '--certs-dir', `${directory}/certs`, `${directory}/data`];
  lab.keepKilled(new Program({ name: 'minio', command: MINIO, args, env })).start();
  await eventually(async () => {
    const { ok } = await fetch(`http://${endpoint}/minio/health/cluster`);
    if (!ok) throw new Error('MinIO is not ready');
  });
  return {
    resticEnv: (bucket, changes) =>
      Object.entries({
        RESTIC_REPOSITORY: `s3:http://${endpoint}/${bucket}`,
        RESTIC_PASSWORD: 'right',
        AWS_ACCESS_KEY_ID: KEYS.id,
        AWS_SECRET_ACCESS_KEY: KEYS.secret,
        ...changes,
      })
        .map(([name, value]) => `${name}=${value}\n`)
        .join(''),
  };
}
