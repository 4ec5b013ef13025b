// Deploys examples/shop. On a manager, as root:   DB_PASSWORD=secret node deploy-shop.ts
// From another machine, add the name of a docker context.
import { ClientError, connect } from 'swarmkit-ts/client';

const shop = { stack: 'shop', composeFiles: [`${import.meta.dirname}/shop/compose.yaml`] };

try {
  const { SWARM_SOCKET: socket } = process.env;
  using swarm = await connect({ socket, context: process.argv[2], onNote: console.error });
  const { revision } = await swarm.deploy(shop, {
    confirm: (plan) => {
      console.log(plan.text);
      return plan.steps.every(({ name, action }) => name !== 'shop_db' || action !== 'update'); // Not the database.
    },
    onProgress: ({ services }) => console.log(services.map(({ name, text }) => `${name}: ${text}`).join(', ')),
    timeoutMs: 600_000,
  });
  console.log(`shop runs as revision ${revision}`);
  for (const { severity, what } of await swarm.findings()) console.log(`${severity}: ${what}`);
} catch (error) {
  if (!(error instanceof ClientError)) throw error;
  console.error(`${error.code}: ${error.message}`);
  process.exitCode = 1;
}
