import assert from 'node:assert/strict';

import { errorText, randomInt } from '../../../src/base/index.js';
import { printedIds } from '../../../src/cli/swarmctl/losses.test-helper.js';
import { SeededRandom } from '../../../src/sim/index.js';
import { parseLossIds } from '../../../src/specs/losses.js';
import { runSeed, type Note } from '../harness/seed-run.test-helper.js';
import { Judge, type Offer } from './judge.js';
import type { Project, Stage } from './stage.js';

/** `certs` and `htpasswd` travel as configs. The empty file makes `site` a copy on each node. */
const MOUNTS = {
  web: ['conf', 'data', 'app.ini', 'app.db', 'db.json', 'certs:ro', 'htpasswd:ro', 'site:ro'],
  tool: ['conf:ro', 'site:ro'],
};

/** No move changes them, so every checkout has all folders. */
const FIXED = { 'conf/readme': 'text', 'data/readme': 'text', 'certs/readme': 'text', 'site/empty': '' };
const TRACKED = ['conf/a.ini', 'conf/sub/b.ini', 'data/starter.db', 'app.ini', 'certs/ca.pem', 'site/index'];
const IGNORED = ['conf/keys.yml', 'data/rows.json', 'app.db', 'db.json', 'certs/key.pem', 'htpasswd', 'site/private'];
const PATHS = [...TRACKED, ...IGNORED, 'conf/new.ini', 'certs/new.pem', 'site/sub/new'];
const WRITABLE = PATHS.filter((path) => !/^(certs|htpasswd|site)/.test(path));
const IN_FOLDERS = PATHS.filter((path) => path.includes('/'));

/**
 * Plays a laptop, a clean checkout and a running application against each other. Each round has some changes of files,
 * and one step in the swarm. Returns the trace.
 */
export async function runFolders(stage: Stage, seed: number, rounds: number): Promise<readonly string[]> {
  const { trace } = await runSeed({ seed, tailLines: 200 }, (note) => new Team(stage, seed, note).play(rounds));
  return trace;
}

class Team {
  readonly #random: SeededRandom;
  readonly #judge = new Judge();
  readonly #files = new Map(Object.entries(FIXED));
  readonly #tracked = new Set([...Object.keys(FIXED), ...TRACKED]);
  readonly #ignored = new Set(IGNORED);
  readonly #modes = new Map<string, number>();
  readonly #revisions = new Map<number, Project>();
  #count = 0;
  #hasTool = false;

  /** Each with the paths to which it applies. */
  readonly #changes: readonly (readonly [string, readonly string[], (path: string) => unknown])[] = [
    ['edit', PATHS, (path) => this.#edit(path)],
    ['edit', TRACKED, (path) => this.#edit(path)],
    ['write', WRITABLE, (path) => this.#write(path)],
    ['write and edit', WRITABLE, (path) => this.#write(path).then(() => this.#edit(path))],
    ['touch', IGNORED, (path) => this.#tracked.has(path) || this.#files.set(path, '')],
    ['chmod', PATHS, (path) => this.#modes.set(path, this.#pick([0o600, 0o644, 0o664, 0o755]))],
    ['delete', IN_FOLDERS, (path) => [this.#files.delete(path), this.#tracked.delete(path)]],
    ['untrack', IN_FOLDERS, (path) => this.#tracked.delete(path)],
    ['ignore', PATHS, (path) => [this.#tracked.delete(path), this.#ignored.add(path)]],
    ['track', IN_FOLDERS, (path) => this.#files.get(path) && [this.#tracked.add(path), this.#ignored.delete(path)]],
    ['fetch', WRITABLE, (path) => this.#fetch(path)],
  ];

  readonly #steps: readonly (readonly [string, () => Promise<void>])[] = [
    ['deploy from the laptop', () => this.#deploy(this.#laptop())],
    ['deploy from the laptop', () => this.#deploy(this.#laptop())],
    ['deploy from CI', () => this.#deploy(this.#clone())],
    ['deploy from CI', () => this.#deploy(this.#clone())],
    ['restart', () => this.#unchanged(this.stage.restart(this.#hasTool ? this.#pick(['tool', 'tool', 'web']) : 'web'))],
    ['move', () => this.#unchanged(this.stage.move())],
    ['roll back', () => this.#rollBack()],
  ];

  constructor(
    private readonly stage: Stage,
    seed: number,
    private readonly note: Note | undefined,
  ) {
    this.#random = new SeededRandom(seed);
  }

  async play(rounds: number): Promise<void> {
    for (const path of [...TRACKED, ...IGNORED]) this.#edit(path);
    await this.#deploy(this.#laptop());
    for (let round = 0; round < rounds; round++) {
      for (let left = this.#pick([1, 3, 5, 8]); left > 0; left--) {
        const [name, paths, change] = this.#pick(this.#changes);
        const path = this.#pick(paths);
        this.note?.(`${name} ${path}`);
        await change(path);
      }
      const [name, step] = this.#pick(this.#steps);
      this.note?.(name);
      await step();
      if (this.#pick([true, false, false])) await this.#take(this.#judge.offers.splice(0, 1));
    }
    await this.#take(this.#judge.offers);
  }

  #edit(path: string): void {
    if (!this.#files.has(path) && !this.#ignored.has(path)) this.#tracked.add(path);
    this.#files.set(path, this.#content(path, 'user'));
  }

  async #write(path: string): Promise<void> {
    const content = this.#content(path, 'application');
    await this.stage.write(path, content);
    this.#judge.wrote(path, content);
  }

  async #fetch(path: string): Promise<void> {
    if (this.#judge.live.get(path)) this.#files.set(path, await this.stage.fetch(path));
  }

  #laptop(): Project {
    const [files, tracked, ignored, modes] = [this.#files, this.#tracked, this.#ignored, this.#modes];
    return structuredClone({ mounts: MOUNTS, files, tracked, ignored, modes });
  }

  /** It has what git tracks, and placeholders for some of the rest. */
  #clone(): Project {
    const touched = IGNORED.filter((path) => !this.#tracked.has(path) && this.#pick([true, false]));
    const files = new Map([...this.#files].filter(([path]) => this.#tracked.has(path)));
    for (const path of touched) files.set(path, '');
    this.note?.(`  with an empty ${touched.join(', ')}`);
    return { ...this.#laptop(), files, modes: new Map(touched.map((path) => [path, this.#pick([0o600, 0o644])])) };
  }

  async #deploy(project: Project): Promise<void> {
    const flags = this.#pick([[], [], ['--profile', 'tools']]);
    this.#hasTool ||= flags.length > 0;
    if (flags.length > 0) this.note?.('  with the profile');
    await this.#judged(project, (lose) => this.stage.deploy(project, [...flags, ...lose]), false);
  }

  async #rollBack(): Promise<void> {
    const earlier = [...this.#revisions].slice(-4, -1);
    if (earlier.length === 0) return;
    const [revision, project] = this.#pick(earlier);
    this.note?.(`  to revision ${revision}`);
    await this.#judged(project, (lose) => this.stage.rollBack(revision, lose), true);
  }

  /** The user accepts each loss that refuses the change. */
  async #judged(project: Project, change: (lose: string[]) => Promise<string>, isRollback: boolean): Promise<void> {
    let ids = '';
    const printed = await change([]).catch(async (error: unknown) => {
      ids = printedIds(errorText(error)) ?? assert.fail(errorText(error));
      this.#judge.stayed(await this.stage.read());
      return change(['--lose', ids]);
    });
    const revision = await this.stage.revision();
    this.#revisions.set(revision, project);
    for (const line of [`revision ${revision}`, ...(printed.match(/^( {2}[-+~]|warning:) \.\/[^,\n]*/gm) ?? [])])
      this.note?.(`  ${line.trim()}`);
    this.#judge.deployed(project, printed, await this.stage.read(), isRollback, parseLossIds(ids));
  }

  async #unchanged(step: Promise<void>): Promise<void> {
    await step;
    this.#judge.stayed(await this.stage.read());
  }

  async #take(offers: readonly Offer[]): Promise<void> {
    for (const { path, id, content } of offers) {
      this.note?.(`take ${path}`);
      await this.stage.swarmctl(['stack', 'conflicts', this.stage.stack, '--take', id]);
      assert.equal((await this.stage.read()).get(path), content, `the printed command has not brought ${path} back`);
      this.#judge.wrote(path, content);
    }
  }

  #content(path: string, author: string): string {
    return `${author} ${++this.#count}${path.endsWith('.db') ? '\0' : ''}`;
  }

  #pick<T>(items: readonly T[]): T {
    return items[randomInt(this.#random, items.length)] as T;
  }
}
