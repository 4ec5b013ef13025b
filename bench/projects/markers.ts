import { appendFileSync, existsSync, readFileSync, statSync } from 'node:fs';

import type { Machine } from '../../test/support/installation/machines.js';

interface Listed {
  readonly Id: string;
  readonly Labels: Readonly<Record<string, string>>;
  readonly Mounts: readonly (Record<'Type' | 'Source' | 'Destination', string> & { readonly RW: boolean })[];
}

export interface Marker {
  readonly service: string;
  readonly path: string;
  readonly text: string;
}

/** Writes a line into each writable volume of a project that runs under Compose, and each such path below its folder. */
export async function writeMarkers(node: Machine, project: string, folder: string): Promise<readonly Marker[]> {
  return (await containersOn(node, `com.docker.compose.project=${project}`)).flatMap(({ Id, Labels, Mounts, root }) =>
    Mounts.filter(({ RW, Type, Source }) => RW && (Type === 'volume' || Source.startsWith(folder))).map(
      ({ Destination }) => {
        const path = statSync(root + Destination).isDirectory() ? `${Destination}/marker` : Destination;
        const marker = { service: Labels['com.docker.compose.service'] ?? '', path, text: `# ${Id} ${path}\n` };
        appendFileSync(root + path, marker.text);
        return marker;
      },
    ),
  );
}

/** The markers that the tasks of a stack do not see. */
export async function lostMarkers(
  markers: readonly Marker[],
  stack: string,
  nodes: readonly Machine[],
): Promise<readonly string[]> {
  const tasks = (
    await Promise.all(nodes.map((node) => containersOn(node, `com.docker.stack.namespace=${stack}`)))
  ).flat();
  return markers.flatMap(({ service, path, text }) => {
    const name = `${stack}_${service.replaceAll('.', '-')}`;
    const files = tasks.flatMap(({ Labels, root }) =>
      Labels['com.docker.swarm.service.name'] === name ? root + path : [],
    );
    const isSeen = files.length > 0 && files.every((file) => existsSync(file) && readFileSync(file).includes(text));
    return isSeen ? [] : `${service} has lost its marker in ${path}`;
  });
}

async function containersOn({ dockerd: { engine } }: Machine, label: string) {
  const filters = encodeURIComponent(JSON.stringify({ label: [label] }));
  const listed = await engine.json<readonly Listed[]>('GET', `/containers/json?filters=${filters}`);
  return Promise.all(
    listed.map(async (container) => {
      const { State } = await engine.json<{ State: { Pid: number } }>('GET', `/containers/${container.Id}/json`);
      return { ...container, root: `/proc/${State.Pid}/root` };
    }),
  );
}
