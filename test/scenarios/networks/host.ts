import type { NetworkProblem } from '../../../src/agent/exec/index.js';
import { NEVER } from '../../../src/base/index.js';
import { OverlayNetworks, placeKey } from '../../../src/overlay/index.js';
import type { SimCluster } from '../../../src/sim/cluster.js';
import { SimKernel } from '../../../src/sim/kernel.js';
import { PRESENT, type SimMachine } from '../../../src/sim/machine.js';
import { ProcessClock } from '../../../src/sim/process.js';
import { Engine } from './engine.js';
import { networkExecutor } from './executor.js';
import { NetworkProcesses, type HostDeps } from './process.js';

const BUSY_COMMAND_MS_MAX = 80;

/** A machine with a kernel, an engine, a network process and swarmd. Each may end without the others. */
export class Host {
  kernel: SimKernel;
  processes: NetworkProcesses;
  readonly engine: Engine;
  isOn = true;
  #swarmd: { readonly overlay: OverlayNetworks; readonly clock: ProcessClock } | undefined;

  constructor(
    readonly machine: SimMachine,
    private readonly cluster: SimCluster,
    private readonly deps: HostDeps,
  ) {
    const isBehindNat = deps.random.float() < 0.3;
    this.kernel = this.#newKernel(isBehindNat ? machine.host.replace(/^\d+\.\d+/, '192.168') : machine.host);
    this.processes = new NetworkProcesses(this.kernel, deps);
    this.engine = new Engine(this, deps);
    this.engine.onUpOrDown = () => this.#swarmd?.overlay.setEngineUp(this.engine.isUp);
    machine.program = (options, nodeDeps) => {
      const clock = new ProcessClock(deps.clock);
      const connect = (signal: AbortSignal) => this.processes.connect(clock, signal);
      const overlay = new OverlayNetworks({ clock, log: deps.log, connect });
      this.#swarmd = { overlay, clock };
      overlay.setEngineUp(this.engine.isUp);
      const executor = networkExecutor(nodeDeps.executor, { clock, overlay, engine: this.engine });
      return PRESENT(options, { ...nodeDeps, executor });
    };
  }

  get problems(): readonly NetworkProblem[] {
    return this.#swarmd?.overlay.problems.current ?? [];
  }

  startSwarmd(): void {
    if (this.isOn && this.#swarmd === undefined) this.cluster.start(this.machine);
  }

  async stopSwarmd(networks: 'kept' | 'cleared' = 'kept'): Promise<void> {
    const swarmd = this.#swarmd;
    await this.machine.stop();
    if (networks === 'cleared') await swarmd?.overlay.clear(NEVER);
    await swarmd?.overlay.close();
    if (swarmd === this.#swarmd) this.#endSwarmd();
  }

  killSwarmd(): void {
    if (this.machine.life !== undefined) this.cluster.crash(this.machine, 'process', { kind: 'kept' });
    this.#endSwarmd();
  }

  startEngine(): void {
    if (this.isOn) this.engine.restart();
  }

  cutPower(): void {
    const { address, brokenNetwork } = this.kernel;
    this.isOn = false;
    this.cluster.crash(this.machine, 'machine');
    this.#endSwarmd();
    this.engine.kill(false);
    this.processes.kill();
    this.kernel = this.#newKernel(address);
    this.kernel.brokenNetwork = brokenNetwork;
    this.processes = new NetworkProcesses(this.kernel, this.deps);
  }

  boot(): void {
    this.isOn = true;
    this.startEngine();
    this.startSwarmd();
  }

  #endSwarmd(): void {
    this.#swarmd?.clock.kill();
    this.#swarmd = undefined;
    this.processes.onSwarmdGone();
  }

  #newKernel(address: string): SimKernel {
    const kernel = new SimKernel(this.machine.host, address);
    if (this.deps.random.float() < 0.25) kernel.commandMsMax = BUSY_COMMAND_MS_MAX;
    kernel.onChanged = (place, what, item) => {
      this.deps.log.debug({ place: placeKey(place), item }, what);
      this.deps.onChanged();
    };
    return kernel;
  }
}
