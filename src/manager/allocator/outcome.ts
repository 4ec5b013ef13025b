/** What was requested, or why it is not available yet and what has to change first. */
export type Allocation<T> = { readonly kind: 'allocated'; readonly value: T } | Waiting;

export interface Waiting {
  readonly kind: 'waiting';
  readonly reason: string;
  /** What it waits for. The object is retried when this cause is woken. */
  readonly cause: WaitingCause;
}

/** Names what an object waits for. */
export type WaitingCause = string & { readonly __cause: true };

/** Waits for any address of a network. */
export function addressOf(networkId: string): WaitingCause {
  return `address/${networkId}` as WaitingCause;
}

/** The network when the cause is any address of it; otherwise undefined. */
export function networkOfAddress(cause: WaitingCause): string | undefined {
  return /^address\/([^/]+)$/.exec(cause)?.[1];
}

/** Waits for this address of a network. */
export function thisAddressOf(networkId: string, address: bigint): WaitingCause {
  return `address/${networkId}/${address}` as WaitingCause;
}

/** Waits for a network that does not exist or is not allocated. */
export function networkItself(networkId: string): WaitingCause {
  return `network/${networkId}` as WaitingCause;
}

/** Waits for a service that itself waits. */
export function serviceItself(serviceId: string): WaitingCause {
  return `service/${serviceId}` as WaitingCause;
}

/** Waits for an ingress network. */
export const INGRESS = 'ingress' as WaitingCause;

/** Waits for subnets and virtual network ids. */
export const SUBNETS = 'subnets' as WaitingCause;

/** Waits for published ports. */
export const PORTS = 'ports' as WaitingCause;

/** Waits until previews may have another address. */
export const PREVIEW_SHARE = 'preview-share' as WaitingCause;

/** Waits for a change of the request; nothing else helps. */
export const NOTHING = 'nothing' as WaitingCause;

export function allocated<T>(value: T): Allocation<T> {
  return { kind: 'allocated', value };
}

export function waiting(reason: string, cause: WaitingCause): Waiting {
  return { kind: 'waiting', reason, cause };
}
