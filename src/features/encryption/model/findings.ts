import { isIngressNetwork, networkName, stackOf, type Finding, type Network, type Node } from '../../../api/index.js';
import { argv, listOf, remedy, type Remedy } from '../../../base/index.js';
import { stockManagersWords } from '../../../specs/node-programs.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import {
  clearTextNetworks,
  encryptsByDefault,
  INCOMPATIBLE_ENGINE_REMEDY,
  managersWithoutNetworkOptions,
  nodesWithIncompatibleEngine,
} from './network-options.js';

type Fact = Pick<Finding, 'severity' | 'code' | 'what' | 'why' | keyof Remedy>;

/** The findings of a swarm that encrypts new networks, but still has unencrypted or broken paths. */
export function encryptionFindings(tx: ReadTransaction, nowMs: number): readonly Finding[] {
  if (!encryptsByDefault(tx.find('cluster', by.all())[0])) return [];
  const nodes = tx.find('node', by.all());
  return [...incompatibleEngines(nodes), ...clearText(tx.find('network', by.all())), ...ignoringManagers(nodes)].map(
    (fact) => ({ ...fact, id: fact.code, subject: '', sinceMs: nowMs }),
  );
}

function incompatibleEngines(nodes: readonly Node[]): readonly Fact[] {
  const names = nodesWithIncompatibleEngine(nodes);
  if (names.length === 0) return [];
  return [
    {
      severity: 'warning',
      code: 'encryption-incompatible',
      what: `no encrypted packet passes between ${listOf(names)} and other nodes`,
      why: 'these versions of Docker number their keys differently from all others',
      ...remedy(INCOMPATIBLE_ENGINE_REMEDY),
    },
  ];
}

function clearText(networks: readonly Network[]): readonly Fact[] {
  const clear = clearTextNetworks(networks);
  if (clear.length === 0) return [];
  const others = clear.filter((network) => !isIngressNetwork(network));
  const stacks = [...new Set(others.flatMap(({ spec }) => stackOf(spec) ?? []))];
  const single = others.filter(({ spec }) => stackOf(spec) === undefined).map(networkName);
  const steps = [
    stacks.length > 0 &&
      remedy(`for stack ${listOf(stacks)}:`, argv`docker stack rm STACK`, 'and deploy it again', 'its volumes stay'),
    single.length > 0 &&
      remedy(`for ${listOf(single)}: detach its services,`, argv`docker network rm NETWORK`, 'and create it as before'),
    others.length < clear.length &&
      remedy(
        'while no service publishes a port through the routing mesh:',
        argv`swarmctl cluster update --network-opt encrypted`,
      ),
  ];
  return [
    {
      severity: 'note',
      code: 'clear-text',
      what: `traffic between nodes is not encrypted in network ${listOf(clear.map(networkName))}`,
      why: 'networks cannot change, and these were created before encryption was turned on, or by a stock leader',
      ...remedy('create them again', ...steps),
    },
  ];
}

function ignoringManagers(nodes: readonly Node[]): readonly Fact[] {
  const names = managersWithoutNetworkOptions(nodes);
  if (names.length === 0) return [];
  return [
    {
      severity: 'note',
      code: 'encryption-ignored',
      what: stockManagersWords(names),
      why: 'while such a manager leads, new networks are not encrypted unless they ask for it',
      ...remedy('run this release of swarmd there, or:', argv`swarmctl node demote ${names}`),
    },
  ];
}
