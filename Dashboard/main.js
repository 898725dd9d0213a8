// The frame around the pages: login, navigation, and where the data comes from.

import { isStale, logIn, logOut, redraw, state, watch } from './api.js';
import { appPage } from './app.js';
import { h, patch } from './dom.js';
import { leaveLogs, logsPage } from './logs.js';
import { nodesPage } from './nodes.js';
import { overview, problems } from './overview.js';
import { risksPage } from './risks.js';
import { duration, secondsSince, status } from './ui.js';

const PAGES = new Map([['apps', appPage], ['logs', logsPage], ['nodes', nodesPage], ['risks', risksPage]]);
const TABS = [['', 'Overview'], ['logs', 'Logs'], ['nodes', 'Nodes'], ['risks', 'Risks']];

const brand = h('a.brand', { href: '#/' }, h('img', { src: 'icon.svg', alt: '', width: 24, height: 24 }), 'Stellar');

/** The parts of `#/logs/shop.web`. */
function route() {
  try {
    return location.hash.split('/').slice(1).filter(Boolean).map(decodeURIComponent);
  } catch {
    return [];
  }
}

function loginPage() {
  const command = location.protocol === 'https:' ? 'sctl dashboard --link' : 'sctl dashboard';
  return h('main.centered', brand, h('div.card',
    h('h1', 'Log in'),
    h('p.muted', state.loginProblem, ' To get a login link, run this on a machine that has access to the cluster:'),
    h('pre', command)));
}

function topBar(section) {
  const { name, role, node } = state.session;
  const age = duration(secondsSince(state.updatedAt));
  const source = isStale() ? { tone: 'unknown', label: `From ${node}, ${age} ago` } : { tone: 'ok', label: `Live from ${node}` };
  const selected = TABS.some(([id]) => id === section) ? section : '';
  return h('header.top',
    h('div.inner',
      brand,
      h('nav', { 'aria-label': 'Pages' }, TABS.map(([id, label]) => h('a', { href: `#/${id}`, 'aria-current': id === selected && 'page' }, label))),
      h('span.source', status(source)),
      h('span.user', name, h('span.tag', role)),
      h('button', { onclick: logOut }, 'Log out')),
    h('div', { role: 'status' }, isStale() && h('p.notice',
      'The connection was lost, so this page may be out of date. Reconnecting…',
      location.protocol === 'http:' && ' If sctl dashboard has exited, run it again.')));
}

function render() {
  const root = document.getElementById('page');
  const [section = '', ...names] = route();
  const isLoggedOut = state.loginProblem != null;
  if (section !== 'logs' || isLoggedOut) leaveLogs();
  if (isLoggedOut) return patch(root, loginPage());
  if (!state.nodes || !state.apps || !state.alerts) return patch(root, h('main.centered', brand, h('h1.muted', 'Connecting…')));
  const problemCount = problems().length;
  document.title = `${problemCount ? `(${problemCount}) ` : ''}${names[0] ? `${names[0]} · ` : ''}Stellar`;
  patch(root, topBar(section), h('main', { class: isStale() && 'stale' }, (PAGES.get(section) ?? overview)(...names)));
}

let frame;
addEventListener('redraw', () => {
  frame ??= requestAnimationFrame(() => {
    frame = null;
    render();
  });
});

async function start() {
  const code = location.hash.match(/^#login=(.+)/)?.[1];
  if (code) {
    history.replaceState(null, '', '#/');
    await logIn(code);
  }
  watch();
  redraw();
}

addEventListener('hashchange', () => {
  if (location.hash.startsWith('#login=')) return start();
  render();
  // Choosing another log keeps the focus in the list of logs.
  if (document.activeElement.matches('select')) return;
  scrollTo(0, 0);
  document.querySelector('h1').focus({ preventScroll: true });
});
document.addEventListener('visibilitychange', () => {
  leaveLogs();
  watch();
});
// Ages and the connection's freshness change without any event.
setInterval(redraw, 1000);
start();
