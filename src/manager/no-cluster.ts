/** Value of `details.kind`: the log holds no cluster, because an earlier start did not finish creating it. */
export const NO_CLUSTER = 'no-cluster';
