/**
 * Every message of `docker.swarmkit.v1`. Other protocols are under {@link csi}, {@link gossip}, {@link netextra} and
 * {@link raftpb}.
 */
export * from './gen/docker/swarmkit/v1/ca_pb.js';
export * from './gen/docker/swarmkit/v1/certificates_pb.js';
export * from './gen/docker/swarmkit/v1/cluster_pb.js';
export * from './gen/docker/swarmkit/v1/common_pb.js';
export * from './gen/docker/swarmkit/v1/container_pb.js';
export * from './gen/docker/swarmkit/v1/control_pb.js';
export * from './gen/docker/swarmkit/v1/dispatcher_pb.js';
export * from './gen/docker/swarmkit/v1/extension_pb.js';
export * from './gen/docker/swarmkit/v1/health_pb.js';
export * from './gen/docker/swarmkit/v1/logbroker_pb.js';
export * from './gen/docker/swarmkit/v1/network_pb.js';
export * from './gen/docker/swarmkit/v1/node_pb.js';
export * from './gen/docker/swarmkit/v1/plugin_pb.js';
export * from './gen/docker/swarmkit/v1/raft_pb.js';
export * from './gen/docker/swarmkit/v1/resource_pb.js';
export * from './gen/docker/swarmkit/v1/resources_pb.js';
export * from './gen/docker/swarmkit/v1/secret_pb.js';
export * from './gen/docker/swarmkit/v1/service_pb.js';
export * from './gen/docker/swarmkit/v1/snapshot_pb.js';
export * from './gen/docker/swarmkit/v1/task_pb.js';
export * from './gen/docker/swarmkit/v1/volume_pb.js';
export * from './gen/docker/swarmkit/v1/watch_pb.js';
export * as csi from './gen/csi/v1/csi_pb.js';
export * as gossip from './gen/docker/engine/gossip/gossip_pb.js';
export * as netextra from './gen/docker/engine/netextra/extra_pb.js';
export * as raftpb from './gen/raftpb/raft_pb.js';
export * from './gen/swarmkit/v1/data_pb.js';
export * from './gen/swarmkit/v1/deployments_pb.js';
export * from './gen/swarmkit/v1/cleanup_pb.js';
export * from './gen/swarmkit/v1/prunes_pb.js';
export * from './gen/swarmkit/v1/explain_pb.js';
export * from './gen/swarmkit/v1/agent_requests_pb.js';
export * from './gen/swarmkit/v1/heartbeats_pb.js';
export * from './gen/swarmkit/v1/images_pb.js';
export * from './gen/swarmkit/v1/operator_pb.js';
export * from './gen/swarmkit/v1/paths_pb.js';
export * from './gen/swarmkit/v1/problem_reports_pb.js';
export * from './gen/swarmkit/v1/raft_stream_pb.js';
export * from './gen/swarmkit/v1/registries_pb.js';
export * from './gen/swarmkit/v1/settings_pb.js';
export * from './gen/swarmkit/v1/task_reports_pb.js';
export * from './gen/swarmkit/v1/tunnels_pb.js';
export * from './gen/swarmkit/v1/usage_pb.js';
export * from './gen/swarmkit/v1/users_pb.js';
export * from './gen/swarmkit/v1/volume_checks_pb.js';
