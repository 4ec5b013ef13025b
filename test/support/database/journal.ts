import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';

import { DATA_PATH, isStaging } from '../../scenarios/careless/project.js';
import type { Host } from '../traffic/host.js';

/**
 * A server that needs some seconds to stop, and signs a journal in its volume every second until it has. If it finds
 * the file `slow` there, it needs longer than the 10 s that an engine grants by default, and keeps `stopping` meanwhile.
 */
export const SERVER = `cd ${DATA_PATH}
id=$(cat /proc/sys/kernel/random/uuid)
sign() { echo "$STACK $id" >>journal; }
stop() {
  sleep 2
  if [ -e slow ]; then mv slow stopping; sleep 10; fi
  while kill -INT $server; do sleep 0.2; done
  if [ -e stopping ]; then mv stopping stopped; fi
  sign
  exit
} 2>/dev/null
sign || exit 1
/bin/start & server=$!
trap stop INT
while kill -0 $server; do sign; sleep 1 & wait $!; done
exit 1`;

export function folderOf({ dockerd }: Host, volume: string): string {
  return `${dockerd.directory}/data/volumes/${volume}/_data`;
}

/** When a server has last signed in this volume of the host. 0 if none has. */
export function lastSignedMs(host: Host, volume: string): number {
  return statSync(`${folderOf(host, volume)}/journal`, { throwIfNoEntry: false })?.mtimeMs ?? 0;
}

/** The servers that have signed again after another one had begun, or belong to the second copy and have no right to. */
export function trespassersOn(host: Host): readonly string[] {
  return readdirSync(`${host.dockerd.directory}/data/volumes`).flatMap((volume) => {
    const path = `${folderOf(host, volume)}/journal`;
    const lines = existsSync(path) ? readFileSync(path, 'utf8').split('\n').slice(0, -1) : [];
    const turns = lines.filter((line, at) => line !== lines[at - 1]);
    const wrong = turns.filter(
      (line, at) => turns.indexOf(line) < at || (isStaging(line) && !volume.includes('staging')),
    );
    return [...new Set(wrong)].map((server) => `${server} in ${volume} on ${host.name}`);
  });
}
