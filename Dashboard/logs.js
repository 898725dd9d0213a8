// The log viewer: the output of all replicas of an app, merged by time.

import { can, path, readEvents, redraw, sleep, state } from './api.js';
import { h } from './dom.js';
import { count, empty, pageHeader, serviceOf } from './ui.js';

const LINES_PER_REPLICA = 500;
const KEPT_LINES = 5000;
const SHOWN_LINES = 1000;

const view = { url: null, lines: [], warnings: new Set(), search: '', follows: true, reader: null };

/** Closes the stream. */
export function leaveLogs() {
  view.reader?.abort();
  view.reader = null;
}

async function read(url, isEndless) {
  const { signal } = (view.reader = new AbortController());
  while (!signal.aborted) {
    // The old lines stay until the new stream has some.
    const lines = [];
    const warnings = new Set();
    try {
      await readEvents(url, signal, (name, data) => {
        if (name === 'missing') for (const node of data.missing_nodes) warnings.add(`Lines from ${node.name} are missing: ${node.reason}`);
        if (name === 'lines') lines.push(...data);
        lines.splice(0, lines.length - KEPT_LINES);
        Object.assign(view, { lines, warnings });
        redraw();
      });
      if (!isEndless) return;
    } catch (error) {
      if (error.status) view.warnings.add(error.message);
    }
    await sleep(1000);
  }
}

/** Removes the escape sequences of terminals, such as colours. */
const plain = text => text.replace(/\x1b\[[0-9;?]*[A-Za-z]/g, '');

/** The containers of a job's runs are numbered from 1000001. */
function label(replica) {
  const [, service, number] = replica.split('.');
  return number > 1e6 ? `${service} #${number - 1e6}` : `${service}.${number}`;
}

function highlight(text, search) {
  const index = search ? text.toLowerCase().indexOf(search) : -1;
  return index < 0 ? text : [text.slice(0, index), h('mark', text.slice(index, index + search.length)), text.slice(index + search.length)];
}

function sourcePicker(apps, name) {
  const option = value => h('option', { value, selected: value === name }, value);
  const groups = apps.map(app => {
    const isChosen = name.split('.')[0] === app.name;
    const replicas = isChosen ? [name, ...app.replicas.map(replica => replica.name)] : [];
    return h('optgroup', { label: app.name }, [...new Set([app.name, ...app.replicas.map(serviceOf), ...replicas])].sort().map(option));
  });
  return h('select', { 'aria-label': 'App, service or replica', onchange: event => (location.hash = path`#/logs/${event.target.value}`) }, groups);
}

/** `run` is the number of a job's run, if the page shows only that. */
export function logsPage(chosen, run) {
  const apps = state.apps.filter(app => can('view', app.name));
  const name = chosen ?? apps[0]?.name;
  if (!name) return [pageHeader('Logs'), h('div.card', empty('There are no apps yet.'))];
  const url = run ? path`/v1/jobs/${name}/logs?run=${run}&follow=true` : path`/v1/apps/${name}/logs?last=${LINES_PER_REPLICA}&follow=true`;
  if (url !== view.url) {
    leaveLogs();
    Object.assign(view, { url, lines: [], warnings: new Set(), search: '', follows: true });
  }
  if (view.follows && !view.reader) read(url, !run);

  const search = view.search.toLowerCase();
  const matches = search ? view.lines.filter(line => line.text.toLowerCase().includes(search)) : view.lines;
  const replicas = [...new Set(view.lines.map(line => line.name))].sort();
  const rows = matches.slice(-SHOWN_LINES).map(line => h('div.entry',
    h('time.muted', line.time && new Date(line.time).toLocaleTimeString([], { hourCycle: 'h23' })),
    h('span', { class: `source${replicas.indexOf(line.name) % 5}`, title: line.node }, label(line.name)),
    h('span.text', highlight(plain(line.text), search))));
  if (view.follows) queueMicrotask(() => document.querySelector('.log')?.scrollTo(0, 1e9));

  function setFollows(follows) {
    view.follows = follows;
    leaveLogs();
    redraw();
  }
  function scrolled({ target }) {
    // Scrolling up pauses the log, so that the lines stay in place.
    if (view.follows && target.scrollHeight - target.scrollTop - target.clientHeight > 60) setFollows(false);
  }
  const total = search ? `${count(matches.length, 'line')} of the last ${view.lines.length}` : `The last ${count(rows.length, 'line')}`;
  return [
    pageHeader('Logs', run ? `Run ${run} of ${name}` : 'The output of all replicas, merged by time.'),
    h('div.card',
      h('header',
        sourcePicker(apps, name),
        h('input.grow', { type: 'search', placeholder: 'Search', 'aria-label': 'Search', value: view.search, oninput(event) { view.search = event.target.value; redraw(); } }),
        h('label.check', h('input', { type: 'checkbox', checked: view.follows, onchange: event => setFollows(event.target.checked) }), 'Follow')),
      h('div', [...view.warnings].map(warning => h('p.notice', warning))),
      h('div.log', { tabindex: 0, role: 'region', 'aria-label': 'Log lines', onscroll: scrolled }, rows.length ? rows : empty(search ? 'No lines match.' : 'No output yet.')),
      h('footer.muted', total)),
  ];
}
