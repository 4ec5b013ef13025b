import type { MessageInitShape } from '@bufbuild/protobuf';

import {
  create,
  VolumeReportSchema,
  type DataRecord,
  type Departure,
  type VolumeAccessSchema,
  type VolumeReport,
  type VolumeSight,
} from '../../../api/index.js';
import { argv, commandLine, refusal, SwarmError, toSwarmError } from '../../../base/index.js';
import { isNodeFailure, openTunnel, type Tunnel, type TunnelPart } from '../../../rpc/index.js';
import { DATA_MOVE_LABEL } from '../model/index.js';
import type { DataDeps } from './deps.js';
import { nodeName } from './rules.js';

type Action = NonNullable<MessageInitShape<typeof VolumeAccessSchema>['action']>;

/** Reports the current step of a move to the user, and how far it is. */
export type ReportProgress = (step: string, bytes?: bigint, totalBytes?: bigint) => void;

/** Where an archive goes. */
interface CopyDestination {
  readonly to: RemoteVolume;
  readonly action: Action;
  readonly image?: string;
  readonly step: string;
  readonly totalBytes?: bigint | undefined;
  readonly filter?: ((archive: AsyncIterable<Uint8Array>) => AsyncIterable<Uint8Array>) | undefined;
}

/** The leader's handle for a volume on a node. It sends each request through a tunnel, and its errors name the node. */
export class RemoteVolume {
  readonly nodeName: string;

  constructor(
    readonly volume: string,
    readonly nodeId: string,
    private readonly deps: Pick<DataDeps, 'tunnels' | 'store'>,
    private readonly signal: AbortSignal,
  ) {
    this.nodeName = deps.store.view((tx) => nodeName(tx, nodeId));
  }

  /** Another volume on the same node. */
  named(volume: string): RemoteVolume {
    return new RemoteVolume(volume, this.nodeId, this.deps, this.signal);
  }

  /**
   * Has the node finish any interrupted move of the volume, and returns the volume's state. The node keeps the copy of
   * the move that the record names, and undoes any other.
   */
  settle(record: DataRecord | undefined): Promise<VolumeReport> {
    // The recorded node is only inspected. Tasks may have written there, so nothing may be undone.
    const isInUse = record?.nodeId === this.nodeId && !record.arriving;
    return this.ask(isInUse ? { case: 'inspect', value: true } : { case: 'settle', value: record?.moveId ?? '' });
  }

  /** Calls `settle`. It fails if a move has made this node the volume's node, and the copy of that move is gone. */
  async confirm(record: DataRecord): Promise<void> {
    const { labels } = await this.settle(record);
    if (!record.arriving || record.nodeId !== this.nodeId || labels[DATA_MOVE_LABEL] === record.moveId) return;
    const remedy = `go back to the source with ${commandLine(argv`swarmctl data assign ${this.volume} --node NODE`)}`;
    throw refusal(`the copy of ${this.volume} was removed from ${this.nodeName}: ${remedy}`);
  }

  /**
   * Has the node give the volume a stamp, which is a file that identifies it, and returns what the node has.
   * @param movedTo the name of the node that has the current files, which marks this copy as outdated. An empty text
   * removes that mark, and undefined leaves it as it is.
   * @param departure why the copy is no longer current.
   */
  async stamp(movedTo?: string, departure?: Departure): Promise<VolumeSight> {
    const { sight } = await this.ask({ case: 'stamp', value: { movedTo, departure } });
    if (sight === undefined) throw refusal(`${this.nodeName} has not said what it has`);
    return sight;
  }

  /**
   * Like `stamp`, but returns undefined for a node that runs stock Docker, and so cannot write
   * stamps.
   */
  stampIfAble(movedTo?: string, departure?: Departure): Promise<VolumeSight | undefined> {
    return this.stamp(movedTo, departure).catch((error: unknown) => {
      if (isNodeFailure(error, 'unsupported')) return undefined;
      throw error;
    });
  }

  /**
   * Has the node do one action, and returns its last report.
   * @param names limits the action `list` to these volumes.
   */
  async ask(action: Action, image = '', names: readonly string[] = []): Promise<VolumeReport> {
    using tunnel = await this.open(action, image, names);
    return await this.result(tunnel);
  }

  /** Starts an action on the node, and returns its tunnel. */
  open(action: Action, image = '', names: readonly string[] = []): Promise<Tunnel> {
    const kind = {
      case: 'volume',
      value: { volume: this.volume, action, image, names: [...names] as string[] },
    } as const;
    return openTunnel(this.deps.tunnels, { nodeId: this.nodeId, kind }, this.signal).catch((error) => this.fail(error));
  }

  /** Waits for the end of the tunnel, and returns its last report. */
  async result(tunnel: Tunnel, reportProgress?: ReportProgress): Promise<VolumeReport> {
    let last = create(VolumeReportSchema);
    try {
      for await (const part of tunnel.output) {
        if (part.case !== 'volumeReport') continue;
        last = part.value;
        if (last.step !== '') reportProgress?.(`${last.step} on ${this.nodeName}`, last.bytes);
      }
    } catch (error) {
      this.fail(error);
    }
    return last;
  }

  /** The next part of the output, or undefined at its end. Unlike a loop over the output, it leaves the tunnel open. */
  async next({ output }: Tunnel): Promise<TunnelPart | undefined> {
    const next = await output[Symbol.asyncIterator]()
      .next()
      .catch((error) => this.fail(error));
    return next.done === true ? undefined : next.value;
  }

  /** Ends the tunnel's input, and waits until the node has made its last checks, which may fail. */
  async finish(tunnel: Tunnel): Promise<void> {
    await Promise.all([tunnel.endInput(), this.result(tunnel)]);
  }

  /**
   * Streams an archive from the tunnel `source` to another node, until the source ends or sends its report. Returns the
   * digests that the source and the destination have computed.
   */
  async streamTo(
    source: Tunnel,
    destination: CopyDestination,
    reportProgress: ReportProgress,
  ): Promise<readonly [string, string]> {
    using target = await destination.to.open(destination.action, destination.image);
    const next = () => this.next(source);
    let digest = '';
    let bytes = 0;
    async function* data(): AsyncGenerator<Uint8Array, void, undefined> {
      for (let part = await next(); part !== undefined; part = await next()) {
        if (part.case === 'volumeReport') digest = part.value.digest;
        if (part.case !== 'data') return;
        bytes += part.value.length;
        reportProgress(destination.step, BigInt(bytes), destination.totalBytes);
        yield part.value;
      }
    }
    target.feed(destination.filter?.(data()) ?? data());
    const copy = await destination.to.result(target, reportProgress);
    return [digest, copy.digest];
  }

  private fail(cause: unknown): never {
    this.signal.throwIfAborted();
    const { code, message, details } = toSwarmError(cause);
    if (details['node'] !== undefined) throw cause;
    const text = message.includes(`node ${this.nodeName} `) ? message : `${this.nodeName}: ${message}`;
    throw new SwarmError(code, text, { cause, details: { ...details, node: this.nodeId } });
  }
}
