import assert from 'node:assert/strict';

import type { Files, Project } from './stage.js';

/** The offer in one of a command's last lines. */
export interface Offer {
  readonly path: string;
  readonly id: string;
  readonly content: string;
}

/** Knows what the user has deployed and the application has written, and nothing of how the product decides. */
export class Judge {
  /** What the application wrote, and what a command has promised to bring back. */
  readonly offers: Offer[] = [];
  live: Files = new Map();
  /** The last writes of the application that nothing has replaced. */
  readonly #written = new Map<string, string>();
  /** Paths that were live while git did not track them, and while it did. */
  readonly #data = new Set<string>();
  readonly #settings = new Set<string>();
  /** Read-only files that were sent both tracked and untracked. After a rollback, the later of these may still count. */
  readonly #undecided = new Set<string>();
  #committed: Files = new Map();
  /** The files of the first deployment, which have filled the volumes. */
  #first: Files | undefined;

  wrote(path: string, content: string): void {
    this.#written.set(path, content);
    this.live = new Map([...this.live, [path, content]]);
    if (!this.#committed.has(path)) this.#data.add(path);
  }

  /** After a restart or a move. A node's read-only copy may have ignored files of revisions that were rolled back. */
  stayed(live: Files): void {
    for (const path of new Set([...live.keys(), ...this.live.keys()])) {
      if (/^(site|certs)\//.test(path) && this.#data.has(path) && !this.#committed.has(path)) continue;
      assert.equal(live.get(path), this.live.get(path), `${path} has changed without a deployment`);
    }
    this.live = live;
  }

  /** @param ids of the losses that the request has named. */
  deployed(project: Project, printed: string, live: Files, isRollback: boolean, ids: readonly string[]): void {
    const replaced = [...this.#written].flatMap(([path, content]) => (live.get(path) === content ? [] : `./${path}`));
    const first = (this.#first ??= project.files);
    const isUnsentEdit = (path: string): boolean =>
      !project.tracked.has(path) &&
      first.has(path) &&
      project.files.get(path) !== first.get(path) &&
      live.get(path) === this.live.get(path);
    const named = ids
      .map((id) => id.replace(/@.*/, ''))
      .filter((name) => isRollback || !isUnsentEdit(name.slice('./'.length)));
    assert.deepEqual(named.sort(), replaced.sort(), 'the request has not named exactly the files that it has replaced');
    const committed = new Map([...project.files].filter(([path]) => project.tracked.has(path)));
    const warningOf = (path: string, words: string): string | undefined =>
      printed.split('\n').findLast((line) => line.startsWith(`warning: ./${path} ${words}`));
    for (const [path, content] of this.#written) {
      if (live.get(path) === content) continue;
      const id = /--take (\w+)/.exec(warningOf(path, 'was replaced') ?? '')?.[1];
      assert(
        id !== undefined && this.offers.every((offer) => offer.id !== id),
        `what the application wrote to ${path} is lost`,
      );
      assert(committed.get(path)?.includes('\0') === false, `${path} was replaced, and is no tracked text`);
      assert.notEqual(committed.get(path), this.#committed.get(path), `${path} was replaced without a change`);
      this.offers.push({ path, id, content });
      this.#written.delete(path);
    }
    for (const [path, content] of committed) {
      if (live.get(path) === content) continue;
      assert(this.#written.has(path), `the service does not read the committed ${path}`);
      if ((this.#committed.get(path) ?? content) === content) continue;
      assert(this.#data.has(path) || content.includes('\0'), `the committed change of ${path} has not arrived`);
      assert(warningOf(path, 'was not updated'), `${path} was left without a word`);
    }
    for (const [path, content] of this.live) {
      const isGone = !project.files.has(path) && project.ignored?.has(path) !== true;
      const isDeleted = isGone && this.#committed.has(path);
      if (isRollback && !committed.has(path) && (this.#data.has(path) || !isDeleted)) continue;
      if (isGone && this.#undecided.has(path)) continue;
      if (isDeleted) assert.equal(live.has(path), this.#written.has(path), `${path} was deleted, and is still there`);
      else assert(live.has(path) && (content === '' || live.get(path) !== ''), `${path} was taken away`);
    }
    for (const path of live.keys()) {
      (committed.has(path) ? this.#settings : this.#data).add(path);
      if (!isRollback && project.files.get(path)) this.#undecided.delete(path);
      if (isRollback && path.startsWith('certs/') && this.#settings.has(path) && this.#data.has(path))
        this.#undecided.add(path);
    }
    [this.#committed, this.live] = [committed, live];
  }
}
