// The overview: whether everything is fine, and if not, what needs attention.

import { can, isStale, load, path, readEvents, state } from './api.js';
import { h } from './dom.js';
import {
  ago, alertRow, appLink, appStatus, card, count, empty, healthOf, meter, nodeStatus, number, replicasOf, rollBack,
  sortedNodes, squares, status, table, urls,
} from './ui.js';

/** Every node answers each request for metrics, so only this many apps show their traffic here. */
const MAXIMUM_WATCHED = 10;

/** The cluster's alerts, and what the nodes report about themselves. */
export function problems() {
  const ofNodes = state.health.flatMap(({ node, health }) => {
    const texts = node.status === 'unreachable' ? ['its API does not respond'] : health?.problems ?? [];
    return texts.map(text => ({ kind: 'node', severity: 'warning', summary: `${node.name}: ${text}` }));
  });
  const waiting = state.admission.map(host => ({ kind: 'node', severity: 'warning', summary: `${host.name} is waiting to join the cluster.` }));
  const failed = Object.entries(state.failures).map(([list, message]) =>
    ({ severity: 'warning', summary: `Cannot load the ${list}: ${message}`, hint: 'sctl cluster health' }));
  return [...state.alerts.filter(alert => alert.severity !== 'info'), ...ofNodes, ...waiting, ...failed];
}

export function overview() {
  return [summary(), apps(), ...sites(), h('div.columns', nodes(), activity())];
}

function summary() {
  const all = problems();
  const isStarting = state.alerts.some(alert => alert.severity === 'info') || state.apps.some(app => app.state === 'updating');
  const [tone, title] =
    isStale() ? ['unknown', 'The current state is unknown']
      : all.length ? [all[0].severity, `${count(all.length, 'problem')} ${all.length === 1 ? 'needs' : 'need'} attention`]
        : isStarting ? ['info', 'Changes are in progress'] : ['ok', 'Everything is running'];
  const up = state.nodes.filter(node => node.status === 'alive').length;
  const replicas = state.apps.flatMap(replicasOf).length;
  return h('section.card.summary',
    h('div.headline', { class: tone },
      h('span.beacon', h('span.dot')),
      h('div',
        h('h1', { tabindex: -1 }, title),
        h('p.muted', `${up} of ${count(state.nodes.length, 'node')} up · ${count(state.apps.length, 'app')} · ${count(replicas, 'replica')}`))),
    all.length > 0 && h('ul.rows', all.map(alertRow)));
}

function apps() {
  const updates = app => app.image_updates?.length ? h('div.note', `Update available: ${app.image_updates.join(', ')}`) : null;
  const all = state.apps.filter(app => !app.site);
  const watched = all.filter(app => urls(app).length && can('view', app.name)).slice(0, MAXIMUM_WATCHED);
  const rows = all.map(app => [
    [h('b', appLink(app.name)), h('div.note.urls', urls(app))],
    h('div', status(appStatus(app)), watched.includes(app) && traffic(app), updates(app)),
    squares(replicasOf(app)),
    ...lastChange(app),
  ]);
  if (!rows.length && state.apps.length) return null;
  return card('Apps', null, rows.length
    ? table(['Name', 'Status', '~Replicas', 'Last change', ''], rows)
    : empty('No apps yet. Run ', h('code', 'sctl deploy'), ' in a directory with a compose file.'));
}

/** What visitors have experienced in the last minute, according to the proxies. */
function traffic(app) {
  const { value } = load(path`/v1/apps/${app.name}/metrics?range=hour`, { seconds: 15 });
  if (!value) return null;
  const points = value.points.filter(point => Date.parse(point.time) > Date.now() - 60_000);
  const [requests, errors] = ['requests', 'errors'].map(key => points.reduce((sum, point) => sum + (point[key] ?? 0), 0));
  if (!requests) return h('div.note', 'No recent requests');
  return h('div.note', `${number(requests / points.length)} requests/s, ${errors ? `${number((100 * errors) / requests)}% errors` : 'no errors'}`);
}

/** An app's latest version, and a button that undoes it if it is a deploy that worked. */
function lastChange(app) {
  if (!can('view', app.name)) return [];
  const { value } = load(path`/v1/apps/${app.name}/history`, { seconds: 60, key: `${app.version} ${app.state}` });
  const [latest, ...earlier] = value?.items ?? [];
  if (!latest) return [];
  const previous = earlier.find(version => !version.failure && !version.lost && version.id !== latest.id);
  const isDeploy = latest.command.startsWith('deploy');
  const canUndo = isDeploy && latest.current && !latest.failure && previous && !previous.image_missing;
  return [
    [
      h('div', h('b', `v${latest.version}`), latest.failure && [' ', h('span.tag', 'failed')], ` ${(isDeploy && latest.subject) || latest.command}`),
      h('div.note', ago(latest.created_at), isDeploy && latest.author && ` · ${latest.author}`),
    ],
    canUndo && rollBack(app.name, previous, `Roll back to v${previous.version}`),
  ];
}

/** One card for each project that runs at sites. */
function sites() {
  const projects = Map.groupBy(state.apps.filter(app => app.site), app => app.site.project);
  function lastContact(app) {
    const away = state.nodes.find(node => node.status !== 'alive' && app.replicas.some(replica => replica.node === node.name));
    return away ? (away.last_seen ? ago(away.last_seen) : 'Unknown') : 'Now';
  }
  const row = app => [
    h('b', h('a', { href: path`#/apps/${app.name}` }, app.site.name)), status(appStatus(app)),
    `${app.site.deploy ?? '–'}${app.waiting_for_node ? ' (pending)' : ''}`, lastContact(app), h('div.urls', urls(app)),
  ];
  return [...projects].map(([project, apps]) =>
    card(`Sites of ${project}`, null, table(['Site', 'Status', 'Deploy', 'Last contact', '~URL'], apps.map(row))));
}

function nodes() {
  const rows = sortedNodes().slice(0, 8).map(node => {
    const health = healthOf(node)?.health;
    return [h('b', node.name), status(nodeStatus(node)), meter('Memory', health?.memory_used, health?.memory_total)];
  });
  return card('Nodes', h('a', { href: '#/nodes' }, `All ${count(state.nodes.length, 'node')}`), table(['Name', 'Status', 'Memory'], rows));
}

function activity() {
  // A login that is limited to some apps may not read the events of all.
  if (state.session.apps.length) return null;
  const url = path`/v1/events?last=${8}`;
  async function read() {
    const lines = [];
    await readEvents(url, new AbortController().signal, (name, data) => name === 'lines' && lines.push(...data));
    return lines.slice(-8).reverse();
  }
  const { value: events = [] } = load(url, { seconds: 30, live: true, read });
  const rows = events.map(event => h('li', h('span.grow.clip', { title: event.text }, h('b', event.name), ' ', event.text), h('span.muted', ago(event.time))));
  return card('Recent activity', null, rows.length ? h('ul.rows.compact', rows) : empty('Nothing has happened yet.'));
}
