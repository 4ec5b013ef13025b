import { LinkedController, NEVER, within, type Clock, type Random } from '../base/index.js';
import type { RpcChannel } from '../rpc/index.js';
import type { ControlOptions, Leading, LeadOptions, SignalOptions } from './objects/calls.js';
import { controller, type Controlling } from './objects/control.js';
import { Campaign, leaderOf } from './objects/lead.js';
import { Manager } from './objects/manager.js';
import { objectCalls } from './objects/object-calls.js';
import { checkOptions } from './options.js';
import type { StackCalls } from './stack-calls.js';
import { ClientError, type Client, type ConnectOptions } from './types.js';

/** How long `close` waits for the functions that hold leases. Those that take longer leave theirs to expire. */
const CLOSE_MS = 5_000;

/** `socket` and `context` only tell the docker command of a deployment where the manager is. */
export interface ClientDeps extends ConnectOptions {
  readonly clock: Clock;
  readonly random: Random;
  /** The code for stacks is large, and most programs that embed a node never need it. */
  readonly loadStackCalls: () => Promise<typeof StackCalls>;
}

/** A client that uses this channel, and closes it in the end. */
export function clientOn(channel: RpcChannel, deps: ClientDeps): Client {
  const { clock, random, onNote = () => undefined } = deps;
  const life = new LinkedController(deps.signal ?? NEVER);
  const manager = Manager.on(channel, { clock, random, signal: life.signal, onNote });
  const campaigns = new Set<Promise<unknown>>();

  const stacks = async <T>(options: SignalOptions | undefined, call: (calls: StackCalls) => Promise<T>): Promise<T> => {
    const given = options?.signal;
    using linked = new LinkedController(life.signal, given instanceof AbortSignal ? given : NEVER);
    const Calls = await deps.loadStackCalls();
    return await call(new Calls(channel, { ...deps, signal: linked.signal }));
  };

  let closing: Promise<void> | undefined;
  const end = async (): Promise<void> => {
    life.abort(new ClientError('refused', 'the client is closed'));
    life[Symbol.dispose]();
    if (campaigns.size > 0) await within(clock, CLOSE_MS, NEVER, () => Promise.allSettled(campaigns)).catch(() => []);
    channel.close();
  };
  const close = (): Promise<void> => (closing ??= end());

  return {
    ...objectCalls(manager),
    ...leadingCalls(manager, campaigns),
    plan: (source, options) => stacks(options, (calls) => calls.plan(source, options)),
    deploy: (source, options) => stacks(options, (calls) => calls.deploy(source, options)),
    follow: (stack, options) => stacks(options, (calls) => calls.follow(stack, options)),
    rollBack: (stack, options) => stacks(options, (calls) => calls.rollBack(stack, options)),
    findings: (options) => stacks(options, (calls) => calls.findings(options)),
    close,
    [Symbol.dispose]: () => void close(),
    [Symbol.asyncDispose]: close,
  };
}

/** @param campaigns holds each call until it has released its lease. */
function leadingCalls(client: Manager, campaigns: Set<Promise<unknown>>): Leading {
  const hold = async <T>(campaign: Campaign, work: (holder: Manager, token: number) => Promise<T> | T): Promise<T> => {
    const running = campaign.run(work);
    campaigns.add(running);
    return running.finally(() => campaigns.delete(running));
  };
  const lead: Leading['lead'] = (name, run, options?: LeadOptions) =>
    client.run(
      options,
      (manager) => {
        checkOptions('lead(name, run)', { name: name ?? null, run: run ?? null });
        return hold(new Campaign(manager, name, options?.ttlMs), (holder, token) => run(leaderOf(holder, token)));
      },
      'lead',
    );
  const control = (kind: string, reconcile: Controlling['reconcile'], options: ControlOptions = {}) =>
    client.run(
      options,
      async (manager): Promise<never> => {
        const { name, filter = {}, periodMs, ttlMs } = options;
        checkOptions('control(kind, reconcile)', { kind: kind ?? null, reconcile: reconcile ?? null });
        checkOptions('filter', filter);
        if (kind === 'service' && name === undefined) {
          throw new ClientError('refused', 'control: a controller of services needs a name, as others have their own');
        }
        const loop = controller(manager, kind, { reconcile, filter, periodMs });
        const lease = name === undefined ? `control/${kind}` : `control/${kind}/${name}`;
        await hold(new Campaign(manager, lease, ttlMs), loop);
        throw new Error('the loop of a controller has ended by itself');
      },
      'control',
    );
  return { lead, control };
}
