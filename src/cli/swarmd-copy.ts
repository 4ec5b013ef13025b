/** Copies the changing files of a volume for its backup. Only swarmd starts it. */
import { serveCopies } from '../platform/changed-files/copy-server.js';

process.title = 'swarmd-copy';
serveCopies();
