// Tells each client at port 80 its address, over TCP and UDP. Answers are longer than one packet.
import { createSocket } from 'node:dgram';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:net';

const udp = createSocket('udp4');
udp.on('message', (question, { address, port }) => udp.send(address.padEnd(question.length), port, address));
const tcp = createServer((socket) => {
  const address = socket.remoteAddress?.replace('::ffff:', '') ?? '';
  socket
    .on('error', () => undefined)
    .resume()
    .write(`${address.padEnd(20_000)}\n`);
});
udp.bind(80, () => tcp.listen(80, () => writeFileSync('/tmp/ready', '')));
