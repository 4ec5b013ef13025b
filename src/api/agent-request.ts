import type { AgentRequest, ListenRequest } from './messages.js';

/** What an agent can do beyond SwarmKit's protocol. */
export type RequestAbility = Exclude<keyof ListenRequest, `$${string}`>;

export type RequestToAgent = Exclude<AgentRequest['request'], { readonly case: undefined }>;

/** The message of each kind of request. */
export type RequestsByKind = { readonly [One in RequestToAgent as One['case']]: One['value'] };
