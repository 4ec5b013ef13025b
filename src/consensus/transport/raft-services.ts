import { Raft, RaftStream } from '../../api/index.js';
import { Code, SwarmError } from '../../base/index.js';
import { bindService, type BoundService } from '../../rpc/index.js';
import type { RaftReceiver } from '../group/index.js';
import { MessageAssembler } from './message-assembly.js';
import { MessageIntake, type IntakeDeps } from './message-intake.js';
import { memberRemoved } from './removed-member.js';

/** Version of the stream's protocol. */
const PROTOCOL = 1;

/** Default maximum size of incoming snapshots, in bytes: far above the size of a cluster's state. */
const SNAPSHOT_BYTES_MAX = 2 ** 30;

export interface RaftServicesOptions {
  /** Maximum size of all snapshots that arrive at the same time, in bytes. Default 1 GiB. */
  readonly snapshotBytesMax?: number;
}

/**
 * The services that receive messages of other members: the stock Raft service, and the stream between our managers.
 * @param receiver handles the messages; undefined while there is no member yet.
 */
export function raftServices(
  receiver: () => RaftReceiver | undefined,
  deps: IntakeDeps,
  options: RaftServicesOptions = {},
): readonly BoundService[] {
  const intake = new MessageIntake(receiver, { ...deps, log: deps.log.child({ module: 'raft-transport' }) });
  const assembler = new MessageAssembler(options.snapshotBytesMax ?? SNAPSHOT_BYTES_MAX, deps);
  const stock = bindService(Raft, {
    processRaftMessage: async ({ message }, context) => {
      await intake.take(message, context);
      return {};
    },
    streamRaftMessage: async (requests, context) => {
      intake.ready();
      await intake.take(await assembler.assemble(requests, context.signal), context);
      return {};
    },
    resolveAddress: async ({ raftId }) => {
      const addr = intake.ready().addressOf(raftId);
      if (addr === undefined) throw new SwarmError(Code.NOT_FOUND, `member ${raftId.toString(16)} not found`);
      return { addr };
    },
  });
  const ours = bindService(RaftStream, {
    hello: async ({ raftId, addr, log: theirs }, context) => {
      const self = receiver();
      if (self?.isRemoved(raftId) === true) throw memberRemoved();
      if (addr !== '') intake.reachedAt(raftId, addr, context);
      const log = self?.logReport?.(raftId, intake.isFrom(raftId, context.peer) ? theirs : undefined);
      return { raftId: self?.memberId ?? 0n, protocol: PROTOCOL, ...(log && { log }) };
    },
    messages: async (batches, context) => {
      intake.ready();
      for await (const { messages } of batches) {
        // Pass the whole batch to the core before awaiting the first message, so that all become durable together.
        await Promise.all(messages.map((message) => intake.take(message, context)));
      }
      return {};
    },
  });
  return [stock, ours];
}
