/** Copies the files of volumes for their backups, standby copies and moves. Only swarmd starts it. */
import { serveCopies } from '../platform/changed-files/copy-server.js';

process.title = 'swarmd-copy';
serveCopies();
