import { DATA_PATH } from './project.js';
import type { ShownService, Stage } from './stage.js';

/** The rows in a volume that the server has left count as lost, unless a command's last line or a finding names it. */
export class LeftVolumes {
  /** Volumes are settled up to this place in the stage's list. */
  readonly #told = new Map<string, number>();
  readonly #forgotten = new Map<string, number>();

  constructor(private readonly stage: Stage) {}

  /** Those that the user has not told the swarm to forget. */
  get volumes(): readonly string[] {
    return this.#leftSince(this.#forgotten);
  }

  /** Takes the output of a command. */
  hear(output: string): void {
    const last = output.trimEnd().split('\n').at(-1) ?? '';
    if (/\b(left|leaves?|no longer|off)\b/.test(last)) this.#tell(last, this.stage.written);
  }

  forget(volume: string): void {
    for (const settled of [this.#told, this.#forgotten]) settled.set(volume, this.stage.written.length);
  }

  async mustBeTold(): Promise<void> {
    if (this.#leftSince(this.#told).length === 0) return;
    const served = await this.#served();
    const untold = (): readonly string[] => this.#leftSince(this.#told).filter((volume) => !served.includes(volume));
    await this.stage.until(`a word about the rows that are left in ${untold().join(', ')}`, async () => {
      for (const { what } of await this.stage.findings()) this.#tell(what, untold());
      return untold().length === 0;
    });
  }

  /** The rows are not left while a service mounts them as its database: a copy made by hand, or one on its way back. */
  async #served(): Promise<readonly string[]> {
    const services = JSON.parse((await this.stage.request('GET', '/services')).text) as readonly ShownService[];
    return services
      .flatMap(({ Spec }) => Spec.TaskTemplate.ContainerSpec.Mounts ?? [])
      .flatMap(({ Source, Target }) => (Target === DATA_PATH ? Source : []));
  }

  #tell(text: string, volumes: readonly string[]): void {
    const words = text.split(/[^\w-]+/);
    for (const volume of volumes) if (words.includes(volume)) this.#told.set(volume, this.stage.written.length);
  }

  #leftSince(settled: ReadonlyMap<string, number>): readonly string[] {
    const { written } = this.stage;
    const isLeft = (volume: string): boolean =>
      volume !== '' && volume !== written.at(-1) && written.lastIndexOf(volume) >= (settled.get(volume) ?? 0);
    return [...new Set(written)].filter(isLeft);
  }
}
