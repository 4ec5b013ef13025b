import type { ContainerConfig } from '../model/index.js';
import { refuse, type FakeRequest, type FakeRoute, type FakeWorld } from './fake-route.test-helper.js';

interface FakeImage {
  readonly id: string;
  readonly tags: Set<string>;
  readonly labels: Readonly<Record<string, string>>;
  readonly createdMs: number;
  /** Such as `nginx@sha256:…`, if it was pulled. */
  readonly digests: Set<string>;
}

/** The images of a fake engine, and those that it can pull. */
export class FakeImages {
  readonly #world: FakeWorld;
  readonly all = new Map<string, FakeImage>();
  /** Names such as `nginx:latest` that can be pulled; pulling any other fails. */
  readonly registry = new Set<string>();

  constructor(world: FakeWorld) {
    this.#world = world;
  }

  /** Adds an image. @returns its id, `sha256:…`. */
  add(name: string, labels: Readonly<Record<string, string>> = {}, id = `sha256:${this.#world.newId()}`): string {
    this.all.set(id, { id, tags: new Set(), digests: new Set(), labels, createdMs: this.#world.clock.nowMs() });
    this.tag(id, name);
    return id;
  }

  tag(id: string, name: string): void {
    for (const image of this.all.values()) image.tags.delete(tagged(name));
    this.all.get(id)?.tags.add(tagged(name));
  }

  /** By name, id, or prefix of an id. */
  find(text: string): FakeImage | undefined {
    const all = [...this.all.values()];
    return (
      all.find(({ tags, digests }) => tags.has(tagged(text)) || digests.has(text)) ??
      all.find(({ id }) => id.startsWith(text) || id.startsWith(`sha256:${text}`))
    );
  }

  /** @throws SwarmError with the engine's text. */
  get(text: string): FakeImage {
    return this.find(text) ?? refuse(404, `No such image: ${text.startsWith('sha256:') ? text : tagged(text)}`);
  }

  /** Creates an image from a container's configuration, as `docker commit` does. */
  commit(config: ContainerConfig, name: string): string {
    const id = this.add(name, config.Labels ?? {});
    this.#world.events.emit('image', 'tag', id, { name: tagged(name) });
    return id;
  }

  routes(): Record<string, FakeRoute> {
    return {
      'GET /images/json': () => [...this.all.values()].map(print),
      'GET /images/*/json': ({ parts: [name = ''] }) => {
        const image = this.get(name);
        return { ...print(image), Config: { Labels: image.labels }, Os: 'linux', Architecture: 'amd64' };
      },
      'POST /images/create': (request) => this.#create(request),
      'POST /images/load': () => [
        { stream: `Loaded image: ${[...(this.get(this.add('loaded')).tags ?? [])].join()}\n` },
      ],
      'POST /images/*/tag': ({ parts: [name = ''], query }) => {
        const { id } = this.get(name);
        const target = `${query.get('repo')}:${query.get('tag') ?? 'latest'}`;
        this.tag(id, target);
        this.#world.events.emit('image', 'tag', id, { name: target });
      },
      'DELETE /images/*': ({ parts: [name = ''] }) => this.#remove(name),
      'GET /distribution/*/json': () => refuse(401, 'unauthorized: authentication required'),
    };
  }

  #create({ query }: FakeRequest): readonly unknown[] {
    if (query.get('fromSrc') !== null) {
      return [{ status: this.add(`${query.get('repo') ?? 'imported'}:${query.get('tag') || 'latest'}`) }];
    }
    const from = query.get('fromImage') ?? '';
    const name = tagged(query.get('tag') ? `${from}:${query.get('tag')}` : from);
    if (!this.registry.has(name)) {
      const [repository] = name.split(':');
      refuse(
        404,
        `pull access denied for ${repository}, repository does not exist or may require 'docker login': denied: requested access to the resource is denied`,
      );
    }
    const id = this.find(name)?.id ?? this.add(name);
    this.#world.events.emit('image', 'pull', name, { name });
    return [{ status: `Pulling from library/${from}`, id: 'latest' }, { status: `Digest: ${id}` }];
  }

  #remove(name: string): readonly unknown[] {
    const image = this.get(name);
    const isId = image.id.startsWith(name) || image.id.startsWith(`sha256:${name}`);
    const untagged = isId ? [...image.tags] : [tagged(name)];
    for (const tag of untagged) image.tags.delete(tag);
    const lines: unknown[] = untagged.map((Untagged) => ({ Untagged }));
    if (image.tags.size === 0) {
      this.all.delete(image.id);
      lines.push({ Deleted: image.id });
    }
    this.#world.events.emit('image', image.tags.size === 0 ? 'delete' : 'untag', image.id, { name: image.id });
    return lines;
  }
}

function tagged(name: string): string {
  return /:[^/]*$/.test(name) ? name : `${name}:latest`;
}

function print({ id, tags, digests, labels, createdMs }: FakeImage): Record<string, unknown> {
  return {
    Id: id,
    RepoTags: tags.size === 0 ? ['<none>:<none>'] : [...tags],
    RepoDigests: digests.size === 0 ? null : [...digests],
    ParentId: '',
    Created: Math.floor(createdMs / 1000),
    Size: 1_000_000,
    VirtualSize: 1_000_000,
    SharedSize: -1,
    Containers: -1,
    Labels: Object.keys(labels).length === 0 ? null : labels,
  };
}
