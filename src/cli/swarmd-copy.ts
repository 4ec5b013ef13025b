/** Copies the changing files of a volume for its backup or its move. Only swarmd starts it. */
import { serveCopies } from '../platform/changed-files/copy-server.js';
import { serveMove } from '../platform/changed-files/moves/move-server.js';

const [role, directory = ''] = process.argv.slice(2);
process.title = 'swarmd-copy';
if (role === 'send' || role === 'receive') serveMove(role, directory);
else serveCopies();
