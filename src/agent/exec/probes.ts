import type { PathEnd, PathProbe, ReportedRemedy, TunnelEnd } from '../../api/index.js';

/** The fields of a message of `paths.proto`, as plain JSON. */
type Fields<Message> = Readonly<Omit<Message, '$typeName' | '$unknown'>>;

export type Probe = Fields<PathProbe>;

/** The direction of a check: into a node's networks through a published port, or out of them. */
export type Way = 'in' | 'out';

export interface WayVerdict extends ReportedRemedy {
  readonly way: Way;
  readonly state: 'open' | 'closed' | 'unknown';
  readonly reason: string;
}

export interface ProbeAnswer {
  readonly obstacle?: string;
  readonly end?: Omit<Fields<PathEnd>, 'tunnels'> & { readonly tunnels: Fields<TunnelEnd>[] };
  readonly done?: string[];
  readonly missed?: string[];
  readonly copiesSent?: number;
  readonly copiesLost?: number;
  readonly ways?: WayVerdict[];
  readonly bypassesFirewall?: boolean;
  readonly leavesIpv6Open?: boolean;
}

export interface PathProber {
  /** Takes one step in a check of the paths between nodes. */
  probe(step: string, probes: readonly Probe[], signal: AbortSignal): Promise<ProbeAnswer>;
}
