/** What a node needs only as a manager. It is half of swarmd, so a worker loads it with its promotion. */
export { createCluster } from '../ca/index.js';
export { makeRoomForStart } from '../consensus/member/index.js';
export { DataKey, Manager } from '../manager/index.js';
