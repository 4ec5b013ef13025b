import {
  create,
  csi,
  CSI_CALL_TIMEOUT_MS,
  csiCapability,
  isReadOnly,
  VolumeInfoSchema,
  type Topology,
  type Volume,
  type VolumeInfo,
} from '../../api/index.js';
import { Code, invalid, SwarmError, isSwarmError, within, type Clock } from '../../base/index.js';
import { createClient, type CallOptions, type CsiPlugin, type RpcClient } from '../../rpc/index.js';

interface Capabilities {
  readonly createsVolumes: boolean;
  readonly publishesVolumes: boolean;
  /** Whether it can publish a volume to a node read-only. */
  readonly publishesReadOnly: boolean;
  /** Whether its volumes may be unreachable from some nodes. */
  readonly hasTopology: boolean;
}

const NO_CONTROLLER: Capabilities = {
  createsVolumes: false,
  publishesVolumes: false,
  publishesReadOnly: false,
  hasTopology: false,
};

/** A volume, with the secrets that its plugin needs. */
export interface VolumeRequest {
  readonly volume: Volume;
  readonly secrets: Record<string, string>;
}

/** Controller side of one plugin. An operation that the plugin does not support succeeds without a call. */
export class ControllerPlugin {
  readonly #plugin: CsiPlugin;
  readonly #clock: Clock;
  readonly #client: RpcClient<typeof csi.Controller>;
  #capabilities: Capabilities | undefined;

  constructor(plugin: CsiPlugin, deps: { readonly clock: Clock }) {
    this.#plugin = plugin;
    this.#clock = deps.clock;
    this.#client = createClient(csi.Controller, plugin.channel);
  }

  /** Creates the volume, or finds the existing one of that name. Without a controller, its id is its name. */
  async createVolume({ volume, secrets }: VolumeRequest, signal: AbortSignal): Promise<VolumeInfo> {
    const name = volume.spec?.annotations?.name ?? '';
    const { createsVolumes, hasTopology } = await this.#known(signal);
    if (!createsVolumes) return create(VolumeInfoSchema, { volumeId: name });
    const { capacityRange, AccessibilityRequirements: topology, driver } = volume.spec ?? {};
    // Clients send both fields, empty when nothing was requested. A plugin may refuse empty ones.
    const isSized = capacityRange !== undefined && capacityRange.requiredBytes + capacityRange.limitBytes > 0n;
    const isPlaced = topology !== undefined && topology.requisite.length + topology.preferred.length > 0;
    const reply = await this.#call(signal, (options) =>
      this.#client.createVolume(
        {
          name,
          parameters: driver?.options ?? {},
          secrets,
          volumeCapabilities: [capabilityOf(volume)],
          ...(isSized
            ? { capacityRange: { requiredBytes: capacityRange.requiredBytes, limitBytes: capacityRange.limitBytes } }
            : {}),
          ...(isPlaced && hasTopology
            ? {
                accessibilityRequirements: {
                  requisite: topology.requisite.map(segmentsOf),
                  preferred: topology.preferred.map(segmentsOf),
                },
              }
            : {}),
        },
        options,
      ),
    );
    const made = reply.volume;
    if (made === undefined || made.volumeId === '') {
      throw new SwarmError(Code.INTERNAL, `csi plugin ${this.#plugin.name} answered without the id of the volume`);
    }
    return create(VolumeInfoSchema, {
      capacityBytes: made.capacityBytes,
      volumeContext: made.volumeContext,
      volumeId: made.volumeId,
      accessibleTopology: made.accessibleTopology.map(segmentsOf),
    });
  }

  /** A volume that no longer exists counts as deleted. */
  async deleteVolume({ volume, secrets }: VolumeRequest, signal: AbortSignal): Promise<void> {
    if (!(await this.#known(signal)).createsVolumes) return;
    try {
      await this.#call(signal, (options) =>
        this.#client.deleteVolume({ volumeId: volumeIdOf(volume), secrets }, options),
      );
    } catch (error) {
      if (!isSwarmError(error, Code.NOT_FOUND)) throw error;
    }
  }

  /** Makes the volume reachable from a node. Returns the publish context for the node's plugin. */
  async publishVolume(
    { volume, secrets }: VolumeRequest,
    nodeId: () => string,
    signal: AbortSignal,
  ): Promise<Record<string, string>> {
    const { publishesVolumes, publishesReadOnly } = await this.#known(signal);
    if (!publishesVolumes) return {};
    const reply = await this.#call(signal, (options) =>
      this.#client.controllerPublishVolume(
        {
          volumeId: volumeIdOf(volume),
          nodeId: nodeId(),
          volumeCapability: capabilityOf(volume),
          readonly: publishesReadOnly && isReadOnly(volume.spec?.accessMode),
          volumeContext: volume.volumeInfo?.volumeContext ?? {},
          secrets,
        },
        options,
      ),
    );
    return reply.publishContext;
  }

  /**
   * Detaches the volume from a node. Throws NotFound if the plugin does not know the volume, which does not prove that
   * it is detached. Source: CSI, ControllerUnpublishVolume.
   */
  async unpublishVolume({ volume, secrets }: VolumeRequest, nodeId: () => string, signal: AbortSignal): Promise<void> {
    if (!(await this.#known(signal)).publishesVolumes) return;
    await this.#call(signal, (options) =>
      this.#client.controllerUnpublishVolume({ volumeId: volumeIdOf(volume), nodeId: nodeId(), secrets }, options),
    );
  }

  async #known(signal: AbortSignal): Promise<Capabilities> {
    if (this.#capabilities !== undefined) return this.#capabilities;
    const identity = createClient(csi.Identity, this.#plugin.channel);
    const { ready } = await this.#call(signal, (options) => identity.probe({}, options));
    if (ready === false) throw new SwarmError(Code.UNAVAILABLE, `csi plugin ${this.#plugin.name} is not ready`);
    const { capabilities } = await this.#call(signal, (options) => identity.getPluginCapabilities({}, options));
    const has = (wanted: csi.PluginCapability_Service_Type): boolean =>
      capabilities.some(({ type }) => type.case === 'service' && type.value.type === wanted);
    const { CONTROLLER_SERVICE, VOLUME_ACCESSIBILITY_CONSTRAINTS } = csi.PluginCapability_Service_Type;
    this.#capabilities = has(CONTROLLER_SERVICE)
      ? { ...(await this.#ofController(signal)), hasTopology: has(VOLUME_ACCESSIBILITY_CONSTRAINTS) }
      : NO_CONTROLLER;
    return this.#capabilities;
  }

  async #ofController(signal: AbortSignal): Promise<Omit<Capabilities, 'hasTopology'>> {
    const { capabilities } = await this.#call(signal, (options) => this.#client.controllerGetCapabilities({}, options));
    const has = (wanted: csi.ControllerServiceCapability_RPC_Type): boolean =>
      capabilities.some(({ type }) => type.case === 'rpc' && type.value.type === wanted);
    const types = csi.ControllerServiceCapability_RPC_Type;
    return {
      createsVolumes: has(types.CREATE_DELETE_VOLUME),
      publishesVolumes: has(types.PUBLISH_UNPUBLISH_VOLUME),
      publishesReadOnly: has(types.PUBLISH_READONLY),
    };
  }

  /** Reads the capabilities again after the plugin was unavailable, because it may return as another version. */
  async #call<T>(signal: AbortSignal, call: (options: CallOptions) => Promise<T>): Promise<T> {
    try {
      return await within(this.#clock, CSI_CALL_TIMEOUT_MS, signal, (limited) =>
        call({ signal: limited, timeoutMs: CSI_CALL_TIMEOUT_MS }),
      );
    } catch (error) {
      if (isSwarmError(error, Code.UNAVAILABLE)) this.#capabilities = undefined;
      throw error;
    }
  }
}

function capabilityOf({ spec }: Volume): csi.VolumeCapability {
  if (spec?.accessMode === undefined) throw invalid('the volume has no access mode');
  return csiCapability(spec.accessMode);
}

function volumeIdOf({ volumeInfo }: Volume): string {
  return volumeInfo?.volumeId ?? '';
}

function segmentsOf({ segments }: Topology | csi.Topology): { segments: Record<string, string> } {
  return { segments };
}
