import { Code, ignoreMissing, makeDurableDirectory, SwarmError, type Disk } from '../../base/index.js';
import { parseCertificates, peerIdentityOf } from '../../ca/index.js';
import { removeOwnFiles } from '../../node/index.js';
import { JsonObject, parseJson, printJson } from '../http/index.js';

/** The saved start options of this node. Tokens, keys and one-time flags are not saved. */
export interface SavedStart {
  /** Empty for a node that joined: it determines its address at every start. */
  readonly localAddr: string;
  readonly remoteAddr: string;
  readonly listenAddr: string;
  readonly advertiseAddr: string;
  /** The interface that has had the advertised address. Absent if none ever had it, as behind NAT. */
  readonly advertiseInterface?: string | undefined;
  readonly dataPathAddr: string;
  readonly defaultAddressPool: readonly string[];
  readonly subnetSize: number;
  readonly dataPathPort: number;
  readonly joinInProgress: boolean;
}

const FILE = 'docker-state.json';
const FILE_MODE = 0o600;
const CERTIFICATE = 'certificates/swarm-node.crt';

/** Reads and writes `docker-state.json`, and erases the node's state. */
export class StateFile {
  readonly #directory: string;
  readonly #disk: Disk;

  constructor(directory: string, deps: { readonly disk: Disk }) {
    this.#directory = directory;
    this.#disk = deps.disk;
  }

  /**
   * The saved options; undefined if there is no node to restart. A state file without a certificate is left over from
   * an interrupted leave: then it erases the rest.
   * @throws SwarmError DataLoss if the file is damaged. It erases nothing then.
   */
  async load(): Promise<SavedStart | undefined> {
    if (await this.#disk.exists(`${this.#directory}/${CERTIFICATE}`)) return this.read();
    if (await this.exists()) await this.clear();
    return undefined;
  }

  /** The same for another process than the daemon: it erases nothing. */
  async read(): Promise<SavedStart | undefined> {
    const path = `${this.#directory}/${FILE}`;
    const bytes = await this.#disk.readFile(path).catch(ignoreMissing);
    if (bytes === undefined) return undefined;
    try {
      return decode(new TextDecoder().decode(bytes));
    } catch (error) {
      throw new SwarmError(
        Code.DATA_LOSS,
        `${path} is damaged: restore it from a backup, or write {"ListenAddr":"0.0.0.0:2377"} into it, restart swarmd, and run "swarmd set-address --advertise-addr ADDRESS"`,
        { cause: error },
      );
    }
  }

  exists(): Promise<boolean> {
    return this.#disk.exists(`${this.#directory}/${FILE}`);
  }

  /** The node id in the certificate, even if that has expired or its key is locked; undefined without a valid id. */
  async nodeId(): Promise<string | undefined> {
    try {
      const certificate = await this.#disk.readFile(`${this.#directory}/${CERTIFICATE}`);
      return peerIdentityOf(parseCertificates(certificate, CERTIFICATE)[0])?.nodeId;
    } catch {
      return undefined;
    }
  }

  async save(start: SavedStart): Promise<void> {
    await makeDurableDirectory(this.#disk, this.#directory, 0o700);
    const text = printJson({
      LocalAddr: start.remoteAddr === '' ? start.localAddr : '',
      RemoteAddr: start.remoteAddr,
      ListenAddr: start.listenAddr,
      AdvertiseAddr: start.advertiseAddr,
      ...(start.advertiseInterface !== undefined && { AdvertiseInterface: start.advertiseInterface }),
      DataPathAddr: start.dataPathAddr,
      DefaultAddressPool: start.defaultAddressPool,
      SubnetSize: start.subnetSize,
      DataPathPort: start.dataPathPort,
      JoinInProgress: start.joinInProgress,
    });
    await this.#disk.writeFileAtomic(`${this.#directory}/${FILE}`, new TextEncoder().encode(text), FILE_MODE);
  }

  /**
   * Erases the node's own files, but keeps the directory. Removes the certificate first and the state file last: if a
   * crash interrupts it, the next {@link load} finds only the state file and removes the rest.
   */
  async clear(): Promise<void> {
    if (!(await this.#disk.exists(this.#directory))) return;
    await this.#disk.remove(`${this.#directory}/${CERTIFICATE}`);
    await removeOwnFiles(this.#directory, this.#disk);
    await this.#disk.remove(`${this.#directory}/${FILE}`);
  }
}

function decode(text: string): SavedStart {
  const json = new JsonObject(parseJson(text) as Record<string, never>, '');
  return {
    localAddr: json.string('LocalAddr'),
    remoteAddr: json.string('RemoteAddr'),
    listenAddr: json.string('ListenAddr'),
    advertiseAddr: json.string('AdvertiseAddr'),
    advertiseInterface: json.string('AdvertiseInterface') || undefined,
    dataPathAddr: json.string('DataPathAddr'),
    defaultAddressPool: json.strings('DefaultAddressPool'),
    subnetSize: json.unsigned32('SubnetSize'),
    dataPathPort: json.unsigned32('DataPathPort'),
    joinInProgress: json.boolean('JoinInProgress'),
  };
}
