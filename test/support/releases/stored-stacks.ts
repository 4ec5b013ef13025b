import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';

import { importDatabase } from '../images/database-images.js';
import { runCommand, words } from '../engines/docker-cli.js';
import type { Lab } from '../lab/lab.js';
import { ask } from '../proxy/proxy-clients.js';
import { makeTraefik, swarmdAsking, TRAEFIK_IMAGE } from '../proxy/proxy-lab.js';
import { NEWEST_CLI, NEWEST_PLUGINS } from '../runner/requirements.js';
import { importRestic, startResticServer, type ResticServer } from '../images/restic-image.js';
import { SWARMCTL, swarmctlInside } from '../lab/swarmctl.js';
import { HEAVY } from '../runner/time-limits.js';
import { Host } from '../traffic/host.js';
import { extendCertificate } from './manager-certificate.js';
import { recordedReleases, RELEASES } from './releases.js';
import type { StoredObjects } from './stored-objects.js';

/** The manager's address is part of its log. */
export const STACKS_ADDRESS = '10.214.0.2';

/** Where the manager finds its name server, its CA and its repository. Only the repository outlasts the recording. */
export const OUTSIDE_ADDRESS = '10.214.0.1';
const REPOSITORY_PORT = 8000;

/** Its registry is a closed port of the host, so every pull fails at once. */
export const STACKS_IMAGE = '127.0.0.1:1/busybox';

const CONTENT_LABEL = 'com.docker.stack.image.content';

const COMMAND_MS = 180_000;

/** Fields that change at a restart, or with each measurement. */
const CHANGING = new Set(['meta', 'sizeBytes', 'measuredAt', 'sizeNote', 'isUnavailable']);

/** Earlier releases have no record of stacks. */
export function releasesWithStacks(): readonly string[] {
  return recordedReleases().filter((release) => existsSync(`${RELEASES}${release}/stacks.tar.gz`));
}

/** The first release with stacks had no folders, groups, dumps or proxy. */
export function hasBlog(release: string): boolean {
  return release !== '0.10.0';
}

/** Paused backups, restore tests, conflicts and basic auth came one release later. */
export function hasWiki(release: string): boolean {
  return hasBlog(release) && release !== '0.11.0';
}

/** Takeovers, previews, stored variables, stored logs and the history came with the next. */
export function hasForum(release: string): boolean {
  return hasWiki(release) && release !== '0.12.0';
}

/** A manager with a real engine. Its state, its volumes, its backups and its Compose projects can be stored. */
export class StackHost implements Disposable {
  private constructor(
    private readonly lab: Lab,
    readonly host: Host,
    readonly repository: ResticServer,
    /** Holds the projects `shop`, `blog`, `wiki` and `forum`, and is what the archive has. */
    readonly directory: string,
    private readonly env: Readonly<Record<string, string>>,
  ) {}

  static async start(lab: Lab): Promise<StackHost> {
    const lan = await lab.network();
    await lan.addAddress(OUTSIDE_ADDRESS);
    const namespace = await lan.namespace();
    execFileSync('ip', ['-n', namespace.name, ...words(`address add ${STACKS_ADDRESS}/24 dev eth0`)]);
    const home = lab.makeDirectory();
    const host = await Host.start(lab, 'm1', namespace, await swarmdAsking(OUTSIDE_ADDRESS, home));
    await host.docker.ok(['tag', 'busybox', STACKS_IMAGE]);
    symlinkSync(NEWEST_CLI, `${home}/docker`);
    symlinkSync(NEWEST_PLUGINS, `${home}/cli-plugins`);
    const env = {
      PATH: `${home}:${process.env['PATH']}`,
      DOCKER_CONFIG: home,
      DOCKER_HOST: `unix://${host.swarmd.socketPath}`,
      SWARM_SOCKET: host.swarmd.controlSocket,
    };
    execFileSync(NEWEST_CLI, words(`context create prod --docker host=${env.DOCKER_HOST}`), { env, stdio: 'pipe' });
    const repository = await startResticServer(OUTSIDE_ADDRESS, REPOSITORY_PORT);
    return new StackHost(lab, host, repository, lab.makeDirectory('stacks'), env);
  }

  [Symbol.dispose](): void {
    this.repository[Symbol.dispose]();
  }

  async importBlogImages(): Promise<void> {
    const { docker } = this.host;
    await Promise.all([
      importRestic(this.lab.makeDirectory(), [docker]),
      importDatabase('redis:8', this.lab.makeDirectory(), [docker]),
      makeTraefik(this.lab.makeDirectory()).then((tar) => docker.ok(['import', tar, TRAEFIK_IMAGE], HEAVY)),
    ]);
  }

  /** Runs swarmctl in a project's folder, and returns all that it has printed. */
  async swarmctl(args: string, exitCode = 0, project = 'shop'): Promise<string> {
    const options = { cwd: `${this.directory}/${project}`, env: this.env, timeoutMs: COMMAND_MS };
    const { code, stdout, stderr } = await runCommand(SWARMCTL, words(args), options);
    if (code !== exitCode) throw new Error(`swarmctl ${args}: exit code ${code}\n${stdout}${stderr}`);
    return stdout + stderr;
  }

  /** Runs swarmctl through a context, so that it sends the project's folders. */
  inBlog(args: string): Promise<string> {
    return this.swarmctl(`--context prod ${args}`, 0, 'blog');
  }

  inWiki(args: string): Promise<string> {
    return this.swarmctl(`--context prod ${args}`, 0, 'wiki');
  }

  inForum(args: string): Promise<string> {
    return this.swarmctl(`--context prod ${args}`, 0, 'forum');
  }

  /** Runs `docker compose` in a project's folder. */
  async compose(args: string, project: string): Promise<void> {
    const options = { cwd: `${this.directory}/${project}`, env: this.env, timeoutMs: COMMAND_MS };
    const { code, stderr } = await runCommand(NEWEST_CLI, ['compose', ...words(args)], options);
    if (code !== 0) throw new Error(`docker compose ${args}: exit code ${code}\n${stderr}`);
  }

  /**
   * The archive has no images, and those of this machine differ from the recorded ones. A deployment that noticed it
   * would rightly replace every task.
   */
  async forgetImages(stack: string): Promise<void> {
    type Listed = { readonly Spec: { readonly Name: string; readonly Labels: Readonly<Record<string, string>> } };
    const { engine, controlSocket } = this.host.swarmd;
    for (const { Spec } of await engine.json<readonly Listed[]>('GET', '/services')) {
      if (!Spec.Name.startsWith(`${stack}_`) || Spec.Name.includes('-backup') || !(CONTENT_LABEL in Spec.Labels))
        continue;
      const update = `service update ${Spec.Name} --detach --rm-label ${CONTENT_LABEL}`;
      const { code, stderr } = await swarmctlInside(['--socket', controlSocket, ...words(update)]);
      if (code !== 0) throw new Error(`swarmctl ${update}: ${stderr}`);
    }
  }

  /** Runs a script in the service's running container, and returns its output. */
  async shell(service: string, script: string): Promise<string> {
    const { docker } = this.host;
    const id = await docker.ok(words(`ps --quiet --filter name=^${service}.1.`));
    return docker.ok(['exec', id, 'sh', '-ec', script]);
  }

  /** Asks the proxy by HTTPS, and trusts only this file of the archive. */
  async page(name: string, root: string, auth?: string): Promise<string> {
    const ca = readFileSync(`${this.directory}/${root}`, 'utf8');
    return (await ask({ address: STACKS_ADDRESS, ca }, `https://${name}/`, { auth })).body;
  }

  /** What swarmctl shows of stacks, deployments, volumes, backups and the proxy. */
  async objects(): Promise<StoredObjects> {
    const objects: Record<string, unknown> = {};
    const ofBlog = (...commands: readonly string[]) => (existsSync(`${this.directory}/blog`) ? commands : []);
    const more = ofBlog('stack follow blog', 'proxy status', 'certificate ls');
    const ofWiki = existsSync(`${this.directory}/wiki`) ? ['stack follow wiki', 'stack conflicts wiki'] : [];
    const ofForum = existsSync(`${this.directory}/forum`) ? ['stack follow forum', 'stack follow forum-pr-1'] : [];
    for (const command of ['stack follow shop', 'stack follow broken', ...more, ...ofWiki, ...ofForum])
      objects[command] = await this.#shown(command);
    for (const command of ['stack history shop', 'stack history plain', ...ofBlog('stack history blog')]) {
      const revisions = (await this.#shown(command)) as readonly { readonly present: boolean }[];
      // The state of the current revision follows its tasks.
      objects[command] = revisions.map((revision) => (revision.present ? { ...revision, state: undefined } : revision));
    }
    for (const kind of ['data', 'service', 'network', 'secret', 'config']) {
      Object.assign(objects, await this.objectsOf(kind));
    }
    return objects;
  }

  /** What `swarmctl KIND ls` shows. */
  async objectsOf(kind: string): Promise<StoredObjects> {
    type Listed = { readonly name?: string; readonly spec?: { readonly annotations: { readonly name: string } } };
    const listed = (await this.#shown(`${kind} ls`)) as readonly Listed[];
    const nameOf = (object: Listed) => object.name ?? object.spec?.annotations.name;
    return Object.fromEntries(listed.map((object) => [`${kind} ${nameOf(object)}`, object]));
  }

  /** Cuts the power, and stores the disk. */
  async store(file: string): Promise<void> {
    writeFileSync(`${this.directory}/expected.json`, JSON.stringify(await this.objects()));
    await this.host.cutPower();
    const files = [...this.repository.files].filter(([path]) => !path.startsWith('/locks/'));
    const encoded = files.map(([path, bytes]) => [path, bytes.toString('base64')]);
    writeFileSync(`${this.directory}/repository.json`, JSON.stringify(encoded));
    renameSync(this.host.swarmd.stateDir, `${this.directory}/state`);
    const flags = ['--numeric-owner', '--format=posix', '--warning=no-file-ignored', '--exclude=backingFsBlockDev'];
    const parts = ['-C', this.directory, '.', '-C', `${this.host.dockerd.directory}/data`, 'volumes'];
    execFileSync('tar', ['-czf', file, ...flags, ...parts]);
  }

  /** Starts the current programs on the disk of a release. Returns what that release has shown. */
  async open(release: string): Promise<StoredObjects> {
    const { swarmd, dockerd } = this.host;
    execFileSync('tar', ['-xzpf', `${RELEASES}${release}/stacks.tar.gz`, '-C', this.directory]);
    if (hasBlog(release)) {
      await this.importBlogImages();
      const files = JSON.parse(readFileSync(`${this.directory}/repository.json`, 'utf8')) as readonly [
        string,
        string,
      ][];
      for (const [path, text] of files) this.repository.files.set(path, Buffer.from(text, 'base64'));
    }
    await extendCertificate(this.lab, `${this.directory}/state`);
    await swarmd.stop();
    await dockerd.stop();
    cpSync(`${this.directory}/state`, swarmd.stateDir, { recursive: true });
    execFileSync('cp', ['--archive', `${this.directory}/volumes`, `${dockerd.directory}/data`]);
    await dockerd.start();
    await swarmd.startActive();
    return JSON.parse(readFileSync(`${this.directory}/expected.json`, 'utf8')) as StoredObjects;
  }

  async #shown(command: string): Promise<unknown> {
    const args = ['--socket', this.host.swarmd.controlSocket, ...words(command), '--json'];
    const { stdout, stderr } = await swarmctlInside(args);
    if (stdout === '') throw new Error(`swarmctl ${command}: ${stderr}`);
    return JSON.parse(stdout, (name, value: unknown) => (CHANGING.has(name) ? undefined : value));
  }
}
