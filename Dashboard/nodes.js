// The nodes: their capacity and versions, and which of them reach each other.

import { can, path, state } from './api.js';
import { h } from './dom.js';
import {
  action, ago, capitalize, card, count, healthOf, meter, nodeStatus, pageHeader, replicasOf, sortedNodes, status, table,
} from './ui.js';

const LINKS = {
  ok: { symbol: '✓', label: 'Reaches it' },
  warning: { symbol: '!', label: 'Last direct ping failed' },
  critical: { symbol: '✕', label: 'Cannot reach it' },
  unknown: { symbol: '?', label: 'Unknown: no report from this node' },
};

export function nodesPage() {
  return [
    pageHeader('Nodes', `As seen by ${state.session.node}. During a network partition, the other side sees a different picture.`),
    warnings(),
    waitingHosts(),
    h('div.card.nodes', table(['Node', 'Status', '~Replicas', '~CPUs', 'Memory', '~Disk', '~Version', ''], rows())),
    state.nodes.length > 1 && connectivity(),
  ];
}

/** Nodes often have the same warning, such as an open admission window. */
function warnings() {
  const texts = new Set(state.health.flatMap(item => item.health?.warnings ?? []));
  return texts.size > 0 && h('div.card', [...texts].map(text => h('p.notice', capitalize(text))));
}

function rows() {
  const replicas = Map.groupBy(state.apps.flatMap(replicasOf), replica => replica.node);
  return sortedNodes().map(node => {
    const health = healthOf(node)?.health;
    return [
      [h('b', node.name), node.name === state.session.node && h('span.tag', 'this view'), addresses(node)],
      [
        status(nodeStatus(node)),
        Boolean(node.connection) && h('div.note', node.connection === 'direct' ? 'Connected directly' : `Connected ${node.connection}`),
        node.status !== 'alive' && Boolean(node.last_seen) && h('div.note', 'Last seen ', ago(node.last_seen)),
        health?.problems.map(text => h('div.note', text)),
      ],
      replicas.get(node.name)?.length ?? 0,
      health?.cpus ?? '–',
      meter('Memory', health?.memory_used, health?.memory_total),
      meter('Disk', health?.disk_total - health?.disk_free, health?.disk_total),
      health?.version ? [health.version.split(' ')[0], h('div.note', health.version.match(/\((.*)\)/)?.[1])] : '–',
      can('admin') && maintenance(node),
    ];
  });
}

function addresses(node) {
  const own = node.address?.replace(/^\[|\]?:\d+$/g, '');
  const external = node.public_addresses ?? [];
  return [...new Set([own, ...external])].map(address => h('div.note', address, external.includes(address) && ' (public)'));
}

const maintenance = node => action(node.scheduling
  ? {
    label: 'Uncordon',
    title: `Uncordon ${node.name}`,
    text: 'New replicas can be scheduled on this node again.',
    url: path`/v1/nodes/${node.name}/uncordon`,
    done: `${node.name} can get replicas again.`,
  }
  : {
    label: 'Drain',
    title: `Drain ${node.name}`,
    text: 'Its replicas move to other nodes, and it gets no new ones. Replicas that are pinned or have volumes stay.',
    url: path`/v1/nodes/${node.name}/drain`,
    done: `${node.name} is draining.`,
  });

function waitingHosts() {
  const rows = state.admission.map(host => [
    h('b', host.name),
    host.address,
    action({
      label: 'Admit',
      title: `Admit ${host.name}`,
      text: 'A node has full control of the cluster. To prove that this host is yours, enter the code from its log (journalctl -u stellar).',
      url: path`/v1/admission/${host.name}`,
      input: { label: 'Code', name: 'code', autocomplete: 'off' },
      done: `Admitted ${host.name}.`,
    }),
  ]);
  return rows.length > 0 && card(`${count(rows.length, 'host')} waiting to join`, null, table(['Host', 'Address', ''], rows));
}

function connectivity() {
  const nodes = sortedNodes();
  const mark = (tone, title) => h('span.link', { class: tone, role: 'img', 'aria-label': LINKS[tone].label, title }, LINKS[tone].symbol);
  const rows = nodes.map(from => {
    const health = healthOf(from)?.health;
    const cells = nodes.map(({ name: id }) => {
      if (id === from.name) return h('td');
      const tone = !health ? 'unknown' : !health.peers?.includes(id) ? 'critical' : health.indirect_peers?.includes(id) ? 'warning' : 'ok';
      return h('td', mark(tone, `${from.name} → ${id}: ${LINKS[tone].label}`));
    });
    return h('tr', h('th', { scope: 'row' }, from.name), cells);
  });
  return card('Connectivity', h('span.muted', 'Each row shows the view from that node'),
    h('div.scroll', { tabindex: 0, role: 'region', 'aria-label': 'Connectivity matrix' },
      h('table.matrix', { class: nodes.length > 6 && 'dense' },
        h('thead', h('tr', h('td'), nodes.map(node => h('th', { scope: 'col' }, h('span', node.name))))),
        h('tbody', rows))),
    h('footer.muted', Object.entries(LINKS).map(([tone, { symbol, label }]) =>
      h('span.legend', h('span.link', { class: tone, 'aria-hidden': 'true' }, symbol), label))));
}
