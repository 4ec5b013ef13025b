/** The flags of create and update; undefined if not given. Lists are already split. */
export interface ServiceFlags {
  readonly name?: string;
  readonly label?: readonly string[];
  readonly labelAdd?: readonly string[];
  readonly labelRm?: readonly string[];
  readonly containerLabel?: readonly string[];
  readonly containerLabelAdd?: readonly string[];
  readonly containerLabelRm?: readonly string[];
  readonly mode?: string;
  readonly replicas?: string;
  readonly maxConcurrent?: string;
  readonly replicasMaxPerNode?: string;
  readonly image?: string;
  readonly hostname?: string;
  readonly command?: readonly string[];
  readonly args?: readonly string[];
  readonly env?: readonly string[];
  readonly envFile?: readonly string[];
  readonly dir?: string;
  readonly user?: string;
  readonly tty?: boolean;
  readonly openStdin?: boolean;
  readonly readOnly?: boolean;
  readonly init?: boolean;
  readonly stopGracePeriod?: string;
  readonly oomScoreAdj?: string;
  readonly ports?: readonly string[];
  readonly publishMode?: string;
  readonly network?: readonly string[];
  readonly memoryReservation?: string;
  readonly memoryLimit?: string;
  readonly cpuReservation?: string;
  readonly cpuLimit?: string;
  readonly genericResources?: string;
  readonly ulimit?: readonly string[];
  readonly updateParallelism?: string;
  readonly updateDelay?: string;
  readonly updateOnFailure?: string;
  readonly updateOrder?: string;
  readonly updateMonitor?: string;
  readonly updateMaxFailureRatio?: string;
  readonly rollbackParallelism?: string;
  readonly rollbackDelay?: string;
  readonly rollbackOnFailure?: string;
  readonly rollbackOrder?: string;
  readonly rollbackMonitor?: string;
  readonly rollbackMaxFailureRatio?: string;
  readonly restartCondition?: string;
  readonly restartDelay?: string;
  readonly restartMaxAttempts?: string;
  readonly restartWindow?: string;
  readonly constraint?: readonly string[];
  readonly placementPref?: readonly string[];
  readonly bind?: readonly string[];
  readonly volume?: readonly string[];
  readonly clusterVolume?: readonly string[];
  readonly tmpfs?: readonly string[];
  readonly npipe?: readonly string[];
  readonly logDriver?: string;
  readonly logOpt?: readonly string[];
  readonly secret?: readonly string[];
  readonly config?: readonly string[];
  readonly secretAdd?: readonly string[];
  readonly secretRm?: readonly string[];
  readonly configAdd?: readonly string[];
  readonly configRm?: readonly string[];
  readonly capAdd?: readonly string[];
  readonly capDrop?: readonly string[];
  readonly envAdd?: readonly string[];
  readonly envRm?: readonly string[];
  readonly constraintAdd?: readonly string[];
  readonly constraintRm?: readonly string[];
  readonly placementPrefAdd?: readonly string[];
  readonly placementPrefRm?: readonly string[];
  readonly publishAdd?: readonly string[];
  readonly publishRm?: readonly string[];
  readonly networkAdd?: readonly string[];
  readonly networkRm?: readonly string[];
  readonly ulimitAdd?: readonly string[];
  readonly ulimitRm?: readonly string[];
  readonly mountRm?: readonly string[];
  readonly force?: boolean;
}

/** Ids of objects that the flags refer to, looked up before the spec is made. */
export interface References {
  /** In the order of `--network`. */
  readonly networkIds: readonly string[];
  readonly addedNetworkIds?: readonly string[];
  readonly removedNetworkIds?: readonly string[];
  /** Ids by name. */
  readonly secretIds: ReadonlyMap<string, string>;
  readonly configIds: ReadonlyMap<string, string>;
}

/** For flags without references. */
export const NO_REFERENCES: References = { networkIds: [], secretIds: new Map(), configIds: new Map() };
