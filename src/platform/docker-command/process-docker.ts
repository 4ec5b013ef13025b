import { randomUUID } from 'node:crypto';
import {
  closeSync,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  realpathSync,
  rmSync,
  statSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { Code, isSwarmError, OneAtATime, SwarmError } from '../../base/index.js';
import { withContext, type DockerCommand, type Environment } from '../../features/compose/client/docker-command.js';
import type { FoundFile } from '../../features/compose/model/project-disk.js';
import type { ImageSource } from '../../features/images/client/image-source.js';
import { DockerClient } from '../docker-client/index.js';
import { deletedIn, ignoredIn, trackedIn, versionsIn } from '../local-files/git.js';
import { treeAt } from '../local-files/tree.js';
import { CarriedEngine } from './carried-engine.js';
import { DockerRelay } from './docker-relay.js';
import { spawnDocker } from './run-docker.js';

/** @param memory a folder whose files are in memory. */
export function processDocker(memory = '/dev/shm'): DockerCommand {
  const temporary: (() => void)[] = [];
  const giveBack = (): void => {
    for (const remove of temporary.splice(0)) remove();
    process.off('exit', giveBack);
  };
  process.on('exit', giveBack);
  const commandWith = (environment: Environment): DockerCommand => {
    // Attestations would give an unchanged image a new digest with each build. sudo drops PWD, which many projects use.
    const env = { BUILDX_NO_DEFAULT_ATTESTATIONS: '1', PWD: process.cwd(), ...environment };
    return {
      run: (args, { input = '', variables, ...options }, signal) =>
        spawnDocker(args, { ...options, input, env: { ...env, ...variables } }, signal),
      reach: (other) => {
        const engine = relayedEngine(other);
        return { docker: commandWith(other), engine, [Symbol.dispose]: () => engine[Symbol.dispose]() };
      },
      carry: (connection, usual, context) => {
        const carried = new CarriedEngine(connection);
        const client = new DockerClient(carried.address);
        const close = (): void => {
          client.close();
          carried[Symbol.dispose]();
        };
        const working = commandWith(carried.variables(usual, context));
        const reading = commandWith(withContext(usual, context));
        // A project may use the variable DOCKER_HOST, and must not get a socket of this run.
        const run: DockerCommand['run'] = (args, ...rest) =>
          args.filter((word) => !word.startsWith('-'))[1] === 'config'
            ? reading.run([`--host=${carried.address}`, ...args], ...rest)
            : working.run(args, ...rest);
        return { docker: { ...working, run }, engine: client, [Symbol.dispose]: close };
      },
      temporaryFile: (text) => {
        const { path, remove } = inMemory(memory, text) ?? inPrivateFolder(text);
        temporary.push(remove);
        return path;
      },
      exists: existsSync,
      realPath: (path) => (existsSync(path) ? realpathSync(path) : path),
      createdMs: (path) => statSync(path, { throwIfNoEntry: false })?.birthtimeMs || undefined,
      filesAt,
      treeAt,
      trackedIn,
      ignoredIn,
      deletedIn,
      versionsIn,
      makeDirectory: (path) => void mkdirSync(path, { recursive: true }),
      [Symbol.dispose]: giveBack,
    };
  };
  return commandWith(process.env);
}

interface Loan {
  readonly path: string;
  readonly remove: () => void;
}

/** The file loses its name before it gets the text: even a killed process leaves nothing. Only Linux can do that. */
function inMemory(memory: string, text: string | Uint8Array): Loan | undefined {
  const path = `${memory}/swarmctl-${randomUUID()}`;
  const descriptors = `/proc/${process.pid}/fd`;
  if (!existsSync(descriptors)) return undefined;
  let descriptor: number;
  try {
    descriptor = openSync(path, 'wx', 0o600);
  } catch {
    return undefined;
  }
  unlinkSync(path);
  writeFileSync(descriptor, text);
  return { path: `${descriptors}/${descriptor}`, remove: () => closeSync(descriptor) };
}

function inPrivateFolder(text: string | Uint8Array): Loan {
  // Created with mode 0700.
  const directory = mkdtempSync(join(tmpdir(), 'swarmctl-'));
  const path = join(directory, 'text');
  writeFileSync(path, text, { mode: 0o600 });
  return { path, remove: () => rmSync(directory, { recursive: true, force: true }) };
}

function filesAt(root: string, countMax: number): readonly FoundFile[] | undefined {
  const found: FoundFile[] = [];
  const visit = (path: string): void => {
    if (found.length > countMax) return;
    // A bind mount follows a link only if that is its source.
    const facts = path === '' ? statSync(root) : lstatSync(join(root, path));
    const { size, mode, uid, gid, mtimeMs } = facts;
    if (!facts.isDirectory()) found.push({ path, isPlain: facts.isFile(), size, mode, uid, gid, changedMs: mtimeMs });
    else for (const name of readdirSync(join(root, path)).sort()) visit(path === '' ? name : `${path}/${name}`);
  };
  try {
    visit('');
    return found;
  } catch {
    return undefined;
  }
}

/** Asks one question after the other: each further connection would be another login by ssh. */
function relayedEngine(environment: Environment): ImageSource {
  const relay = new DockerRelay(environment);
  const client = new DockerClient(`unix://${relay.path}`);
  const inDockersWords = (error: unknown): never => {
    if (!isSwarmError(error, Code.UNAVAILABLE) || !relay.problem) throw error;
    throw new SwarmError(error.code, `docker: ${relay.problem}`, { cause: error });
  };
  const turns = new OneAtATime();
  return {
    json: <T>(...call: Parameters<ImageSource['json']>) =>
      turns.run(() => client.json<T>(...call)).catch(inDockersWords),
    stream: (request, signal) => client.stream(request, signal),
    [Symbol.dispose]: () => {
      client.close();
      relay[Symbol.dispose]();
    },
  };
}
