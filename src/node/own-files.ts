import type { Disk } from '../base/index.js';

/** What a node creates in its directory and owns as a whole. `.tmp` is an unfinished replacement. */
const OWN =
  /^(raft(\.forgotten|\.damaged-\d+)?|restoring|new-addresses\.json(\.tmp)?|audit\.log(\.\d)?|history\.db(-\w+|\.damaged)?|lock(-journal|\.holder)?|state\.json|(docker-)?state\.json\.tmp)$/;

/** The node's files in subdirectories whose names a user may have chosen too. */
const OWN_BELOW = {
  worker: /^((tasks|logs)\.db(-\w+)?|logs\.db\.damaged|(images\.json|copy-of-a-node)(\.tmp)?)$/,
  certificates: /^\.?swarm-(node|root-ca)\.(crt|key)(\.tmp)?$/,
} as const;

/** Erases a node's state. The user names the directory and may have other files in it; they stay. */
export async function removeOwnFiles(stateDir: string, disk: Disk): Promise<void> {
  await removeMatching(stateDir, OWN, disk);
  await removeOwnFilesBelow(stateDir, 'worker', disk);
  await removeOwnFilesBelow(stateDir, 'certificates', disk);
}

/** Erases the node's files in a subdirectory, and the subdirectory if nothing else is in it. */
export async function removeOwnFilesBelow(stateDir: string, name: keyof typeof OWN_BELOW, disk: Disk): Promise<void> {
  const directory = `${stateDir}/${name}`;
  const isFile = (await disk.list(stateDir)).some((entry) => entry.name === name && entry.kind === 'file');
  if (isFile || !(await disk.exists(directory))) return;
  await removeMatching(directory, OWN_BELOW[name], disk);
  if ((await disk.list(directory)).length === 0) await disk.remove(directory);
}

async function removeMatching(directory: string, own: RegExp, disk: Disk): Promise<void> {
  for (const { name } of await disk.list(directory)) if (own.test(name)) await disk.remove(`${directory}/${name}`);
}
