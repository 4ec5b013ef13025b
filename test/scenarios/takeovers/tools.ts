import { createHash } from 'node:crypto';
import { posix } from 'node:path';

import { isWithin } from '../../../src/base/index.js';
import type { DockerCommand, DockerResult } from '../../../src/features/compose/client/docker-command.js';
import { emptyEntry, type LocalFile } from '../../../src/features/compose/model/project-disk.js';
import type { ImageSource } from '../../../src/features/images/client/image-source.js';
import type { SimMachine } from '../../../src/sim/machine.js';
import { simulatedTools } from '../data/docker.js';
import { printed, type Checkout } from './project.js';

export const FILE_NAME = 'compose.yaml';

/** Where Compose looks without `--file`. */
export const CURRENT_DIRECTORY = '/home/ann/shop';

/**
 * The docker command, the engine and the disk of the manager on which the user works.
 * @param checkouts by directory.
 * @param lent takes the files that swarmctl hands to the docker command, by path.
 */
export function managerTools(
  checkouts: ReadonlyMap<string, Checkout>,
  manager: SimMachine,
  temporary: Map<string, string | Uint8Array>,
  hasRegistry = (): boolean => false,
): DockerCommand & ImageSource {
  const usual = simulatedTools(new Map(), manager.nodeId);
  const paths = (): readonly string[] =>
    [...checkouts].flatMap(([directory, { tracked }]) => [FILE_NAME, ...tracked].map((path) => `${directory}/${path}`));
  const below = (root: string): readonly string[] =>
    paths().flatMap((path) => (isWithin(path, root) ? posix.relative(root, path) : []));
  const treeAt = (root: string): readonly LocalFile[] => {
    const files = below(root).map(fileAt);
    return files.length === 0 || files[0]?.path === '' ? files : [emptyEntry('', 'folder'), ...files];
  };
  const answerTo = (path: string): unknown => {
    if (path.startsWith('/distribution/') && hasRegistry())
      return { Descriptor: { digest: `sha256:${createHash('sha256').update(path).digest('hex')}` }, Platforms: [] };
    if (path === '/volumes') return { Volumes: manager.executor.localVolumes.entries() };
    const entries = manager.executor.compose?.entries() ?? [];
    if (path === '/containers/json') return entries.filter(({ State }) => State === 'running');
    return path === '/containers/json?all=1' ? entries : undefined;
  };
  return {
    ...usual,
    run: async (args, ...rest) => {
      if (args[0] === 'volume') return bindVolume(args, manager);
      return args.includes('config') ? composeConfig(args, checkouts) : usual.run(args, ...rest);
    },
    json: async (request, signal) => (answerTo(request.path) as never) ?? usual.json(request, signal),
    exists: (path) => {
      const names = below(posix.normalize(path));
      if (manager.executor.localVolumes.directories.has(posix.resolve(path))) return true;
      return temporary.has(path) || (path.endsWith('/.') ? names.some((name) => name !== '') : names.length > 0);
    },
    temporaryFile: (content) => {
      const path = `/dev/fd/${temporary.size}`;
      temporary.set(path, Buffer.from(content));
      return path;
    },
    treeAt: (root, isLeftOut) => treeAt(root).filter(({ path }) => !isLeftOut(path)),
    filesAt: (root) => below(root).map((path) => ({ ...fileAt(path), isPlain: true })),
    trackedIn: (root) => new Set(below(root)),
    makeDirectory: () => undefined,
  };
}

/** Each file holds its own path. */
function fileAt(path: string): LocalFile {
  const content = Buffer.from(`${path}\n`);
  return { ...emptyEntry(path, 'file'), mode: 0o644, size: content.length, read: () => content };
}

function valueOf(args: readonly string[], prefix: string): string | undefined {
  return args.find((arg) => arg.startsWith(prefix))?.slice(prefix.length);
}

function composeConfig(args: readonly string[], checkouts: ReadonlyMap<string, Checkout>): DockerResult {
  const directory = posix.dirname(valueOf(args, '--file=') ?? `${CURRENT_DIRECTORY}/${FILE_NAME}`);
  const file = checkouts.get(directory)?.file;
  if (file === undefined) throw new Error(`the simulator lacks docker ${args.join(' ')}`);
  if (args.includes('--services')) return { code: 0, out: Object.keys(file.services).join('\n'), err: '' };
  const name = valueOf(args, '--project-name=') ?? posix.basename(directory);
  const project = printed(file, name, args.includes('--no-path-resolution') ? undefined : directory);
  return { code: 0, out: JSON.stringify(project), err: '' };
}

/** `docker volume create`, as swarmctl calls it for a folder. */
function bindVolume(args: readonly string[], manager: SimMachine): DockerResult {
  manager.executor.localVolumes.bind(args.at(-1) ?? '', valueOf(args, '--opt=device=') ?? '', 'true');
  return { code: 0, out: '', err: '' };
}
