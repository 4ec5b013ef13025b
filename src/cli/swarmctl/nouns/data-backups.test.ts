import { expect, it } from 'vitest';

import type { CreateServiceRequest, ServiceSpec } from '../../../api/index.js';
import { Code, SwarmError } from '../../../base/index.js';
import type { RpcChannel } from '../../../rpc/index.js';
import { oneOffOf } from '../../../specs/job-kinds.js';
import { ONE_OFF_OF_LABEL } from '../../../specs/labels.js';
import { TestWorld, workerNode } from '../world.test-helper.js';

it.each(['snapshots', 'restore shop_up --as shop_up2 --node alpha'])(
  'data %s asks for a one-off job of no service, and tells a user with a lesser role that it needs an admin',
  async (command) => {
    const world = new TestWorld();
    await world.putCluster();
    await world.put('node', workerNode('node1', 'alpha'));
    world.terminal.files.set('/restic.env', 'RESTIC_PASSWORD=a');
    expect(await world.run('secret create restic --file /restic.env')).toMatchObject({ code: 0 });
    const manager = world.connect();
    const refusal = new SwarmError(Code.PERMISSION_DENIED, 'it is in no stack: it needs the label');
    let job: ServiceSpec | undefined;
    const refuse = (request: unknown) => ((job = (request as CreateServiceRequest).spec), Promise.reject(refusal));
    const send = manager.unary.bind(manager);
    const unary: RpcChannel['unary'] = (...call) =>
      call[0].name === 'CreateService' ? refuse(call[1]) : send(...call);
    world.channel = Object.assign(manager, { unary });
    expect(await world.run(`data ${command} --secret restic`)).toMatchObject({
      code: 1,
      err: 'swarmctl: reading or restoring backups needs the role admin: let an admin run this command\n',
    });
    // A node would hold the command of a service back until a client attaches, and keep no log.
    expect([job?.annotations?.labels[ONE_OFF_OF_LABEL], oneOffOf(job?.annotations)]).toEqual(['', undefined]);
  },
);
