/** The route of the Engine API that turns its connection into one to the manager's gRPC services. */
export const CONTROL_PATH = '/swarmkit/control';

/** The route of the Engine API that answers with a {@link ToldUser}. */
export const USER_PATH = '/swarmkit/user';

/** For whom a manager takes its client. A client of the socket is an admin without a name. */
export interface ToldUser {
  readonly Name: string;
  readonly Role: string;
}
