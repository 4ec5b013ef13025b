import {
  imageOfSpec,
  isSwarmImage,
  nameOf,
  stackOf,
  NodeRole,
  NodeStatus_State,
  type Service,
} from '../../../api/index.js';
import { argv, Code, isSwarmError, remedy, within, type Clock } from '../../../base/index.js';
import { isNodeFailure, openTunnel, type TunnelOpener } from '../../../rpc/index.js';
import { runOf } from '../../../specs/job-kinds.js';
import { by, type Store } from '../../../store/index.js';
import type { Diagnosis } from '../../operator/manager/index.js';

/** Time for a manager's engine to say whether it has an image. */
const ANSWER_MS = 1_000;

/** A dummy volume name. Requests for images go through the volume tunnel, which serializes the work on each volume. */
const NO_VOLUME = 'swarmkit-images';

export interface ImageSupplyDeps {
  readonly store: Pick<Store, 'view'>;
  readonly clock: Clock;
  /** Undefined while there is no leader. */
  readonly tunnels: () => TunnelOpener | undefined;
}

/** Finds the images of services that only a manager could supply, and that none has. */
export class ImageSupply {
  #lacking: ReadonlySet<string> = new Set();

  constructor(private readonly deps: ImageSupplyDeps) {}

  /** Reports the images that no manager has. While a manager does not answer, each image keeps its last result. */
  async examine(signal: AbortSignal): Promise<readonly Diagnosis[]> {
    const { store } = this.deps;
    const services = store.view((tx) => tx.find('service', by.all())).filter((one) => isSwarmImage(imageOf(one)));
    const users = Map.groupBy(
      services.filter((one) => runOf(one) === undefined),
      imageOf,
    );
    const unfound = new Set(users.keys());
    const nodes = unfound.size === 0 ? [] : store.view((tx) => tx.find('node', by.all()));
    const managers = nodes.filter(
      ({ role, status }) => role === NodeRole.MANAGER && status?.state !== NodeStatus_State.DOWN,
    );
    const answers = await Promise.all(managers.map(({ id }) => this.#removeFound(unfound, id, signal)));
    const isCertain = answers.length > 0 && answers.every(Boolean);
    this.#lacking = new Set([...unfound].filter((image) => isCertain || this.#lacking.has(image)));
    return [...this.#lacking].map((image) => diagnosis(image, users.get(image) ?? []));
  }

  /** Removes the images that the manager has from the set. Returns whether it has answered. */
  async #removeFound(images: Set<string>, nodeId: string, signal: AbortSignal): Promise<boolean> {
    const tunnels = this.deps.tunnels();
    if (tunnels === undefined) return false;
    try {
      for (const image of images) {
        if (await within(this.deps.clock, ANSWER_MS, signal, (limited) => has(tunnels, nodeId, image, limited)))
          images.delete(image);
      }
      return true;
    } catch (error) {
      signal.throwIfAborted();
      // This error counts as an answer: a stock engine, or a node without containers, can supply no image.
      return isSwarmError(error, Code.FAILED_PRECONDITION) && !isNodeFailure(error, 'unavailable');
    }
  }
}

async function has(tunnels: TunnelOpener, nodeId: string, image: string, signal: AbortSignal): Promise<boolean> {
  const value = { volume: NO_VOLUME, action: { case: 'findImage', value: image } } as const;
  using tunnel = await openTunnel(tunnels, { nodeId, kind: { case: 'volume', value } }, signal);
  let exists = false;
  for await (const part of tunnel.output) exists ||= part.case === 'volumeReport' && part.value.exists;
  return exists;
}

function imageOf({ spec }: Service): string {
  return imageOfSpec(spec?.task);
}

function diagnosis(image: string, services: readonly Service[]): Diagnosis {
  const [first, ...others] = services.toSorted((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1)) as [Service, ...Service[]];
  const subject = nameOf(first);
  const who = others.length === 0 ? `service ${subject}` : `services ${[first, ...others].map(nameOf).join(', ')}`;
  return {
    severity: 'warning',
    code: 'image-unsupplied',
    subject,
    what: `${who} cannot start on another node`,
    why: `no manager that is up has the image ${image}, and nodes get it from nowhere else`,
    ...remedy('deploy the project again:', argv`swarmctl stack deploy ${stackOf(first.spec) ?? 'STACK'}`),
    serviceId: first.id,
  };
}
