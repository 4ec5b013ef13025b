import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';

import { vi } from 'vitest';

import { containerSpec, type Dependencies } from '../../../src/agent/exec/index.js';
import {
  noticeLine,
  ConflictChoiceSchema,
  create,
  DataRecordSchema,
  FolderChecks,
  Mount_Type,
  nameOf,
  NodeRole,
  NodeSchema,
  NodeStatus_State,
  TaskSchema,
  Tunnels,
  USER_PATH,
  type Mount,
  type Service,
  type Task,
} from '../../../src/api/index.js';
import { isWithin, NEVER } from '../../../src/base/index.js';
import type { DockerCommand } from '../../../src/features/compose/client/docker-command.js';
import { processDocker } from '../../../src/platform/docker-command/process-docker.js';
import { Session } from '../../../src/cli/swarmctl/session.js';
import { conflictNotes } from '../../../src/client/text/conflicts.js';
import { TestWorld } from '../../../src/cli/swarmctl/world.test-helper.js';
import { prepareFolders } from '../../../src/executors/docker/volumes/folder-volumes.js';
import { DATA_MOVE_LABEL, dataRecords, localVolumesOf, putDataRecord } from '../../../src/features/data/model/index.js';
import { NodeLosses } from '../../../src/features/deployments/manager/index.js';
import { folderServices } from '../../../src/features/folders/manager/index.js';
import { revisionsOf } from '../../../src/features/stacks/model/index.js';
import { SystemClock } from '../../../src/platform/clock.js';
import { treeAt } from '../../../src/platform/local-files/tree.js';
import { conflictsIn } from '../../../src/platform/project-folders/kept-versions.js';
import { OpenFolder } from '../../../src/platform/project-folders/open-folder.js';
import { bindService, createClient, LocalChannel, type PeerIdentity } from '../../../src/rpc/index.js';
import { SeededRandom } from '../../../src/sim/index.js';
import { abilityLabels, CONTAINERS_ABILITY, PROTOCOL_LEVEL } from '../../../src/specs/abilities.js';
import { sameTaskSpec } from '../../../src/specs/task-dirty.js';
import { by } from '../../../src/store/index.js';
import { simulatedTools } from '../data/docker.js';
import { DiskNode } from './disk-node.js';
import { composeFile, writeCheckout, type Files, type Project, type Stage } from './stage.js';

const ABILITIES = [PROTOCOL_LEVEL, CONTAINERS_ABILITY];

/**
 * The real swarmctl, the leader's deployments and the node's work on real directories. Git, Compose and the orchestrator
 * are imitated: a service whose spec has changed gets a new task at once.
 */
export class MemoryStage implements Stage, Disposable {
  readonly stack = 'shop';
  /** The names of the services, once for each new task. */
  readonly starts: string[] = [];
  readonly #directory = mkdtempSync(`${existsSync('/dev/shm') ? '/dev/shm' : tmpdir()}/folders-`);
  readonly #flush = vi.spyOn(OpenFolder.prototype, 'flush').mockResolvedValue();
  readonly #world = new TestWorld(true);
  readonly #random = new SeededRandom(5);
  readonly #tasks = new Map<string, Task>();
  #node = new DiskNode('node1', this.#directory);
  #other = new DiskNode('node2', this.#directory);

  static async open(): Promise<MemoryStage> {
    const stage = new MemoryStage();
    await stage.#world.putCluster();
    await stage.#addNodes();
    stage.#serveFolders();
    return stage;
  }

  async #addNodes(): Promise<void> {
    for (const { id } of [this.#node, this.#other]) {
      const description = { hostname: id, engine: { labels: abilityLabels(ABILITIES) } };
      const status = { state: NodeStatus_State.READY };
      await this.#world.put('node', create(NodeSchema, { id, role: NodeRole.MANAGER, spec: {}, description, status }));
    }
  }

  async deploy(project: Project, flags: readonly string[] = []): Promise<string> {
    const directory = mkdtempSync(`${this.#directory}/checkout-`);
    writeCheckout(directory, project);
    const file = composeFile(directory, project, { image: 'busybox' });
    if (!flags.includes('tools')) delete file.services['tool'];
    const path = `${directory}/compose.yaml`;
    writeFileSync(path, '');
    using disk = processDocker();
    this.#useTools(disk, simulatedTools(new Map([[path, file]]), 'node1'), directory, project);
    return await this.#change(['deploy', '-f', path, '--replace-running', ...flags]);
  }

  rollBack(revision: number, flags: readonly string[] = []): Promise<string> {
    return this.#change(['rollback', '--to', String(revision), ...flags]);
  }

  async swarmctl(args: readonly string[]): Promise<string> {
    await this.#world.clock.advance(1);
    const { code, out, err } = await this.#world.run(['--context', 'prod', ...args]);
    if (code !== 0) throw new Error(out + err);
    for (const service of this.#services())
      if (!sameTaskSpec(service.spec?.task, this.#tasks.get(service.id)?.spec)) await this.#start(service);
    return out + err;
  }

  async revision(): Promise<number> {
    return this.#world.store.view((tx) => revisionsOf(tx, this.stack)).at(-1)?.number ?? 0;
  }

  async restart(name: string): Promise<void> {
    for (const service of this.#services()) if (nameOf(service) === `shop_${name}`) await this.#start(service);
  }

  async move(): Promise<void> {
    for (const { volume } of this.#world.store.view(dataRecords)) {
      this.#other.create(volume, { [DATA_MOVE_LABEL]: 'move' });
      renameSync(this.#node.pathOf(volume), this.#other.pathOf(volume));
      rmSync(dirname(this.#node.pathOf(volume)), { recursive: true });
    }
    [this.#node, this.#other] = [this.#other, this.#node];
    for (const service of this.#services()) await this.#start(service);
  }

  async read(): Promise<Files> {
    const files = new Map<string, string>();
    for (const mount of this.#web.mounts.filter(({ type }) => type === Mount_Type.VOLUME)) {
      for (const file of treeAt(this.#sourceOf(mount), (path) => path.startsWith('.swarmkit')))
        if (file.kind === 'file') files.set(relative('/p', join(mount.target, file.path)), String(file.read()));
    }
    for (const { configId, target } of this.#web.configs) {
      const data = this.#world.store.view((tx) => tx.get('config', configId))?.spec?.data ?? [];
      if (target.case === 'file') files.set(relative('/p', target.value.name), Buffer.from(data).toString());
    }
    return files;
  }

  async write(path: string, content: string): Promise<void> {
    mkdirSync(dirname(this.livePath(path)), { recursive: true });
    writeFileSync(this.livePath(path), content);
  }

  fetch(path: string): Promise<string> {
    return readFile(this.livePath(path), 'utf8');
  }

  livePath(path: string): string {
    const mount = this.#web.mounts.find(({ target }) => isWithin(`/p/${path}`, target));
    if (mount === undefined) throw new Error(`web has no volume for ${path}`);
    return join(this.#sourceOf(mount), relative(mount.target, `/p/${path}`));
  }

  [Symbol.dispose](): void {
    this.#flush.mockRestore();
    rmSync(this.#directory, { recursive: true });
  }

  get #web() {
    const id = this.#services().find((service) => nameOf(service) === 'shop_web')?.id ?? '';
    return containerSpec(this.#tasks.get(id) as Task);
  }

  #sourceOf({ source, volumeOptions }: Mount): string {
    return join(this.#node.pathOf(source), volumeOptions?.subpath ?? '');
  }

  /** Now one, now the other starts first. */
  #services(): readonly Service[] {
    const all = this.#world.store.view((tx) => tx.find('service', by.all()));
    return this.starts.length % 3 === 0 ? all : all.toReversed();
  }

  async #change([verb = '', ...flags]: readonly string[]): Promise<string> {
    const printed = await this.swarmctl(['stack', verb, this.stack, '--yes', '--detach', '--verbose', ...flags]);
    const { terminal, clock } = this.#world;
    const session = new Session(
      { socket: '', resolve: true, json: false },
      this.#world.connect(),
      terminal,
      clock,
      NEVER,
      {},
    );
    return printed + (await conflictNotes(session, this.stack)).map(noticeLine).join('\n');
  }

  async #start(service: Service): Promise<void> {
    const { store, extraServices } = this.#world;
    const [{ id, spec }, nodeId] = [service, this.#node.id];
    const task = {
      ...create(TaskSchema, { id, serviceId: id, nodeId }),
      spec: spec?.task,
      serviceAnnotations: spec?.annotations,
    };
    this.#tasks.set(id, task);
    this.starts.push(nameOf(service));
    await this.#world.put('task', task);
    await store.update((tx) => {
      for (const volume of localVolumesOf(task))
        putDataRecord(tx, this.#random, create(DataRecordSchema, { volume, nodeId }));
    });
    const leader = createClient(FolderChecks, new LocalChannel(extraServices, () => ({ nodeId }) as PeerIdentity));
    const dependencies: Dependencies = {
      secret: (secretId) => store.view((tx) => tx.get('secret', secretId)),
      config: () => undefined,
      volume: () => undefined,
      checkFolder: (volume, archiveId, signal) => leader.checkFolder({ taskId: id, volume, archiveId }, { signal }),
    };
    for (const before of ['create', 'start'] as const)
      await prepareFolders(before, task, dependencies, this.#node.engine, NEVER);
  }

  #serveFolders(): void {
    const pathOf = (volume: string): string => this.#node.pathOf(volume);
    const agent = bindService(Tunnels, {
      async *open(requests) {
        for await (const { part } of requests) {
          if (part.case !== 'start' || part.value.kind.case !== 'volume') return;
          const { volume, action } = part.value.kind.value;
          const choice = action.case === 'conflicts' ? action.value : create(ConflictChoiceSchema);
          yield { part: { case: 'ready', value: { answer: '' } } };
          yield { part: { case: 'volumeReport', value: { conflicts: await conflictsIn(pathOf(volume), choice, 0) } } };
          return;
        }
      },
    });
    const tunnels = createClient(Tunnels, new LocalChannel([agent], () => undefined));
    const clock = new SystemClock();
    const deps = { store: this.#world.store, clock, random: this.#random, tunnels };
    const nodes = new NodeLosses({ ...deps, inventory: { list: async () => [] } });
    this.#world.extraServices = folderServices(deps);
    this.#world.lossesOnNodes = (...rollback) => nodes.ofRollback(...rollback);
  }

  #useTools(disk: DockerCommand, tools: ReturnType<typeof simulatedTools>, directory: string, project: Project): void {
    const below = (root: string, paths: Iterable<string> = []): ReadonlySet<string> =>
      new Set([...paths].map((path) => relative(root, join(directory, path))).filter((path) => !path.startsWith('..')));
    const answers: Readonly<Record<string, object>> = {
      [USER_PATH]: { Role: 'admin' },
      '/info': { Architecture: 'x86_64', Swarm: { NodeID: 'node1', Cluster: { ID: 'cluster1' } } },
    };
    const json: typeof tools.json = async (request, signal) =>
      (answers[request.path] as never) ?? tools.json(request, signal);
    const docker: DockerCommand = {
      ...disk,
      run: (...call) => tools.run(...call),
      reach: () => ({ docker, engine: { ...tools, json }, [Symbol.dispose]: () => undefined }),
      trackedIn: (root) => below(root, project.tracked),
      ignoredIn: (root) => below(root, project.ignored),
      // A shallow clone.
      deletedIn: () => new Set(),
    };
    delete docker.carry;
    this.#world.openDocker = async () => docker;
    this.#world.terminal.readFile = (path) => readFile(path);
  }
}
