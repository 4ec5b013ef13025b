import { UserSchema } from '../../../api/index.js';
import { resourceKind } from '../../../store/index.js';

export const USER_KIND = { name: 'com.swarmkit.user', description: 'A user, for swarmctl user' };

export const USERS = resourceKind(USER_KIND, UserSchema, ({ name }) => name);
