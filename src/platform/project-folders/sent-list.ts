import { digestOfContent, SENT_BYTES_MAX } from '../../features/data/model/sent-files.js';
import type { KnownFile } from '../../features/folders/model/merge.js';
import type { OpenFolder } from './open-folder.js';

/** It lies in the volume, so that moves and backups carry it. A web server may serve it, so it holds only digests. */
export const SENT_LIST = '.swarmkit-sent';

/** Both maps go by the digest of a path. */
interface Stored {
  readonly digest?: unknown;
  /** What every stored list has: the digest of the content, a space and the mode. */
  readonly files?: Readonly<Record<string, unknown>>;
  readonly known?: Readonly<Record<string, KnownFile>>;
}

/** What a volume remembers about the settings that it was sent. */
export class SentList {
  private constructor(
    private readonly root: OpenFolder,
    /** Of the last archive; undefined if there was none. */
    readonly digest: string | undefined,
    private readonly known: Map<string, KnownFile>,
  ) {}

  /** A service may have overwritten the list. All files then count as that service's. */
  static async of(root: OpenFolder): Promise<SentList> {
    const content = await root.read(SENT_LIST, SENT_BYTES_MAX);
    try {
      const { digest, files = {}, known = {} } = JSON.parse(String(content)) as Stored;
      const all = new Map<string, KnownFile>();
      for (const [key, text] of Object.entries(files)) {
        const [sent, mode] = String(text).split(' ');
        all.set(key, { sent, written: sent, mode: Number(mode) });
      }
      for (const [key, file] of Object.entries(known)) all.set(key, { ...file });
      return new SentList(root, typeof digest === 'string' ? digest : undefined, all);
    } catch {
      return new SentList(root, undefined, new Map());
    }
  }

  get(path: string): KnownFile | undefined {
    return this.known.get(digestOfContent(path));
  }

  set(path: string, file: KnownFile): void {
    this.known.set(digestOfContent(path), file);
  }

  /** Calls `visit` for each live file that the last archive had and these paths lack, and then marks it as unsent. */
  async keepOnly(
    paths: readonly string[],
    visit: (parent: OpenFolder, name: string, path: string, known: KnownFile) => Promise<void>,
  ): Promise<void> {
    const keys = new Set(paths.map(digestOfContent));
    const left = new Map([...this.known].filter(([key, { isUnsent }]) => !keys.has(key) && isUnsent !== true));
    if (left.size === 0) return;
    for (const key of left.keys()) this.known.delete(key);
    await this.root.walk(async (parent, name, path) => {
      const known = left.get(digestOfContent(path));
      if (known === undefined) return;
      await visit(parent, name, path, known);
      if ((await parent.stat(name)) !== undefined) this.set(path, { ...known, isUnsent: true });
    });
  }

  /** The files reach the disk first, so that the list never claims more than is there. */
  async save(digest = this.digest): Promise<void> {
    await this.root.flush();
    const current = [...this.known].filter(([, { isUnsent }]) => isUnsent !== true);
    const files = Object.fromEntries(current.map(([key, { sent, mode }]) => [key, `${sent} ${mode}`]));
    const content = Buffer.from(JSON.stringify({ digest, files, known: Object.fromEntries(this.known) }));
    await this.root.write(SENT_LIST, { kind: 'file', mode: 0o644, content }, await this.root.owner());
  }
}
