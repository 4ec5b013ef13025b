// chat.mjs: a Socket.IO server at port 8080, which answers with its hostname. It needs a mount at /node_modules.
import { createServer } from 'node:http';
import { hostname } from 'node:os';

import { Server } from 'socket.io';

const server = createServer((_request, response) => response.end());
new Server(server).on('connection', (socket) => socket.on('who', (answer) => answer(hostname())));
server.listen(8080, '0.0.0.0');
process.on('SIGTERM', () => process.exit(0));
