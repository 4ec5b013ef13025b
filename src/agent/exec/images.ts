/** An image that a client offers to this node. */
export interface OfferedImage {
  readonly name: string;
  /** The id on the sender's engine. */
  readonly imageId: string;
  /** Identifies the image in every image store. */
  readonly fingerprint: string;
  /** Digests of the uncompressed layers, lowest first. */
  readonly layers: readonly string[];
  /** If the image has several architectures: the only one that a classic image store reads. */
  readonly classicArchitecture?: string;
}

/** The images on this node. */
export interface ImageStore {
  /** Whether a container can be made of it. */
  has(name: string, signal: AbortSignal): Promise<boolean>;
  /** Whether it is there with all its layers, which {@link save} needs. Absent: whenever the node has it. */
  canSave?(name: string, signal: AbortSignal): Promise<boolean>;
  /** The whole archive, in the format of `docker save`. */
  save(name: string, signal: AbortSignal): AsyncIterable<Uint8Array>;
  /** The number of lowest layers that this node already has. `all` if it has the image under the same name. */
  present(image: OfferedImage, signal: AbortSignal): Promise<number | 'all'>;
  /** Loads an archive in the format of `docker save`. It may omit layers that this node already has. Throws unless the result can run. */
  load(archive: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<void>;
  /** Pulls as for a task. `registryAuth` is the `X-Registry-Auth` header, or empty. */
  pull(name: string, registryAuth: string, signal: AbortSignal): Promise<void>;
}
