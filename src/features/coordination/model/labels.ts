/** On what a controller has created for an object: `KIND/ID/NAME` of that object. */
export const OWNER_LABEL = 'com.swarmkit.owner';

/** On a resource: what its controller has reported, as JSON. Stock managers would drop a field of our own. */
export const STATUS_LABEL = 'com.swarmkit.status';
