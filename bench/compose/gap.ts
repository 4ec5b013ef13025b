import { writeFile } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';

export const PORT = 8081;

/** One replica that is rarely probed. It serves its version at once. */
export function writeRarelyProbed(folder: string, version: number): Promise<void> {
  const web = {
    image: 'busybox',
    command: ['sh', '-c', `echo ${version} >/www/index.html; trap exit TERM; httpd -f -p 80 -h /www & wait`],
    healthcheck: { test: 'wget -q -O /dev/null http://127.0.0.1/', interval: '60s' },
    ports: [`${PORT}:80`],
  };
  return writeFile(`${folder}/compose.yaml`, JSON.stringify({ services: { web } }));
}

/** The seconds from the last answer of an earlier version to the first one of this version. */
export async function gapOf(
  address: string,
  version: number,
  update: () => Promise<unknown>,
  path = '',
): Promise<number> {
  const watch = async (): Promise<number> => {
    for (let lastMs = performance.now(); ; await delay(20)) {
      const request = { signal: AbortSignal.timeout(250), headers: { connection: 'close' } };
      const page = await fetch(`http://${address}:${PORT}${path}`, request)
        .then((response) => response.text())
        .catch(() => '');
      if (page === `${version}\n`) return (performance.now() - lastMs) / 1_000;
      if (page !== '') lastMs = performance.now();
    }
  };
  const [seconds] = await Promise.all([watch(), update()]);
  return seconds;
}
