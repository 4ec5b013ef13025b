import { create } from '@bufbuild/protobuf';
import { describe, expect, it, onTestFinished } from 'vitest';

import type { ImageStore } from '../../../agent/exec/index.js';
import { answerRequests } from '../../../agent/manager-requests.js';
import {
  Images,
  OfferedNode_Answer,
  PushImageRequestSchema,
  Tunnels,
  type PushImageRequest,
} from '../../../api/index.js';
import { canceled, Code, errorText, NEVER, SILENT_LOGGER, SwarmError } from '../../../base/index.js';
import { AgentRequests } from '../../../manager/agent-requests/index.js';
import { createClient, LocalChannel } from '../../../rpc/index.js';
import { SeededRandom, SimClock } from '../../../sim/index.js';
import { MemoryStore } from '../../../store/index.js';
import { imageTaker } from '../agent/image-offers.js';
import { ImageServer } from './image-server.js';

const CALL = { signal: NEVER };
const IMAGE = { name: 'web:2', imageId: 'sha256:a', layers: ['l1', 'l2'] };

function world() {
  const clock = new SimClock();
  const agents = new AgentRequests();
  const store = new MemoryStore({}, { clock });
  const tunnels = createClient(Tunnels, new LocalChannel([], () => undefined));
  const server = new ImageServer({ clock, random: new SeededRandom(1), agents, store, tunnels });
  const channel = (nodeId: string): LocalChannel =>
    new LocalChannel([agents.service(), server.service()], () => ({ nodeId, role: 'swarm-worker', clusterId: 'c' }), {
      clock,
    });
  /** An agent that already has this many layers, or that fails with this error. */
  const start = (
    nodeId: string,
    present: number | 'all',
    fault?: string,
  ): { readonly loaded: string[]; readonly failures: string[] } => {
    const loaded: string[] = [];
    const failures: string[] = [];
    const images: ImageStore = {
      has: async () => present === 'all',
      save: () => ReadableStream.from([]),
      pull: async () => undefined,
      present: async () => present,
      load: async (archive) => {
        if (fault !== undefined) throw new SwarmError(Code.UNKNOWN, fault);
        let text = '';
        try {
          for await (const part of archive) text += Buffer.from(part).toString();
        } catch (error) {
          failures.push(errorText(error));
          throw error;
        }
        loaded.push(text);
      },
    };
    const life = new AbortController();
    answerRequests(
      channel(nodeId),
      [['images', imageTaker(channel(nodeId), { executor: { images }, clock, log: SILENT_LOGGER })]],
      life.signal,
    ).catch(() => undefined);
    onTestFinished(() => life.abort(canceled('the agent')));
    return { loaded, failures };
  };
  return { clock, start, people: createClient(Images, channel('manager')) };
}

async function* archive(offerId: string, parts: readonly string[]): AsyncGenerator<PushImageRequest, void, undefined> {
  yield create(PushImageRequestSchema, { offerId });
  for (const part of parts) yield create(PushImageRequestSchema, { data: Buffer.from(part) });
}

describe('an image', () => {
  it('reaches all nodes that lack it', async () => {
    const { clock, start, people } = world();
    const [empty, partly] = [start('n1', 0), start('n2', 1)];
    start('n3', 'all');
    await clock.advance(1);
    const { offerId, nodes } = await people.offerImage(IMAGE, CALL);
    expect(nodes).toMatchObject([
      { nodeId: 'n1', answer: OfferedNode_Answer.READY, layersPresent: 0 },
      { nodeId: 'n2', answer: OfferedNode_Answer.READY, layersPresent: 1 },
      { nodeId: 'n3', answer: OfferedNode_Answer.HAS_IMAGE },
    ]);
    const parts = Array.from({ length: 100 }, (_, at) => `${at},`);
    const outcome = await people.pushImage(archive(offerId, parts), CALL);
    expect(outcome.nodes).toMatchObject([
      { nodeId: 'n1', error: '' },
      { nodeId: 'n2', error: '' },
    ]);
    expect([empty.loaded, partly.loaded]).toEqual([[parts.join('')], [parts.join('')]]);
  });

  it('reaches the others where one node fails, and says why it did', async () => {
    const { clock, start, people } = world();
    const good = start('n1', 0);
    start('n2', 0, 'no space left on device');
    await clock.advance(1);
    const { offerId } = await people.offerImage(IMAGE, CALL);
    const { nodes } = await people.pushImage(archive(offerId, ['a', 'b']), CALL);
    expect(nodes).toMatchObject([{ nodeId: 'n1', error: '' }]);
    expect(good.loaded).toEqual(['ab']);
  });

  it('is not awaited by a node whose sender is interrupted', async () => {
    const { clock, start, people } = world();
    const node = start('n1', 0);
    await clock.advance(1);
    const { offerId } = await people.offerImage(IMAGE, CALL);
    const interrupted = async function* (): AsyncGenerator<PushImageRequest, void, undefined> {
      yield* archive(offerId, ['a']);
      throw new SwarmError(Code.CANCELED, 'Ctrl-C');
    };
    await expect(people.pushImage(interrupted(), CALL)).rejects.toMatchObject({ code: Code.CANCELED });
    await clock.advance(1);
    expect([node.loaded, node.failures]).toEqual([[], [expect.stringContaining('the transfer of the image')]]);
  });

  it('is not awaited forever by a node to which nobody sends', async () => {
    const { clock, start, people } = world();
    const node = start('n1', 0);
    await clock.advance(1);
    await people.offerImage(IMAGE, CALL);
    await clock.advance(11 * 60_000);
    expect(node.failures).toEqual(['the sender has stopped sending']);
  });

  it('is refused by nodes that cannot receive any', async () => {
    const { people } = world();
    const { nodes } = await people.offerImage({ ...IMAGE, nodeIds: ['stock'] }, CALL);
    expect(nodes).toMatchObject([{ answer: OfferedNode_Answer.REFUSED, error: expect.stringContaining('stock') }]);
  });

  it('needs an offer first', async () => {
    const { people } = world();
    await expect(people.pushImage(archive('x', ['a']), CALL)).rejects.toMatchObject({ code: Code.NOT_FOUND });
    await expect(people.offerImage({}, CALL)).rejects.toMatchObject({ code: Code.INVALID_ARGUMENT });
  });
});
