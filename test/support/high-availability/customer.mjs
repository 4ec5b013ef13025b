// customer.mjs CERTIFICATE NAME ADDRESS...: orders once a second through each address, and prints each acknowledged order.
import { readFileSync } from 'node:fs';
import { request } from 'node:https';

const PERIOD_MS = 1_000;
const TIMEOUT_MS = 10_000;

const [certificate, name, ...addresses] = process.argv.slice(2);
const ca = readFileSync(certificate);
let orders = 0;

/** An order does not wait for the one before, so a request that hangs hides no recovery. */
function order() {
  const host = addresses[orders % addresses.length];
  const item = `${name}-${++orders}`;
  const options = { host, ca, method: 'POST', servername: 'shop.test', headers: { host: 'shop.test' }, agent: false };
  request({ ...options, signal: AbortSignal.timeout(TIMEOUT_MS) }, (response) => {
    response.on('error', () => undefined).resume();
    if (response.statusCode === 200) process.stdout.write(`${item} ${host} ${Date.now()}\n`);
  })
    .on('error', () => undefined)
    .end(item);
}

setInterval(order, PERIOD_MS / addresses.length);
