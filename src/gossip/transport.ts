export interface PeerAddress {
  /** Without brackets. */
  readonly host: string;
  readonly port: number;
}

/** Handles what other members send. */
export interface GossipReceiver {
  onDatagram(datagram: Uint8Array, from: PeerAddress): void;
  /** Handles a frame that arrived on a connection. Resolves to the reply, if there is one. */
  onFrame(frame: Uint8Array): Promise<Uint8Array | undefined>;
}

/**
 * Why keep-alives have ended. `unanswered`: the other host may have been gone for up to 1.7 s, or one packet was lost.
 * `closed`: the other process has ended or refused them, or they could not be started.
 */
export type KeepAliveEnd = 'unanswered' | 'closed';

/**
 * Carries messages between members: single datagrams, and connections with one frame and at most one reply. A frame
 * starts with one byte for its kind and four for the length of the rest.
 */
export interface GossipTransport {
  /** Delivery is not guaranteed. */
  send(to: PeerAddress, datagram: Uint8Array): void;
  /**
   * Sends a frame. Resolves to the reply, if one is wanted.
   * @throws SwarmError Unavailable when the other member cannot be reached or closes the connection early.
   */
  exchange(to: PeerAddress, frame: Uint8Array, wantsReply: boolean, signal: AbortSignal): Promise<Uint8Array>;
  /**
   * Has the kernel check twice a second that another member's host answers. That member must reply to the frame first.
   * Calls `onStarted` once the checks run, and resolves when they have ended. Rejects only when the signal aborts.
   */
  keepAlive(to: PeerAddress, frame: Uint8Array, onStarted: () => void, signal: AbortSignal): Promise<KeepAliveEnd>;
  /** Receives until the signal aborts. Rejects when the port cannot be opened. */
  serve(receiver: GossipReceiver, signal: AbortSignal): Promise<void>;
}
