// The login form, navigation, and the periodic refresh of the current view.

import {activityView} from './activity.js';
import {call, currentLogin, isFirstVisit, logIn, logOut} from './api.js';
import {clusterView} from './cluster.js';
import {failure, h, moveTooltip} from './dom.js';
import * as format from './format.js';
import {localityView} from './locality.js';
import {placementView} from './placement.js';
import {tenantsView} from './tenants.js';

// A view returns {elements, update}. update receives each response of the API path with the view's name. If the view
// also has a function request, its result is the body of each call.
const views = new Map([
  ['cluster', clusterView], ['placement', placementView], ['tenants', tenantsView], ['locality', localityView], ['activity', activityView],
]);
const refreshInterval = 2000;

const byId = id => document.getElementById(id);
const form = byId('login');
let current = null; // the view on the screen; a refresh loop ends when its view is replaced

function showPage(login, view) {
  current = view;
  byId('view').replaceChildren(...(view?.elements ?? []));
  byId('identity').textContent = login ? `${login.user} · ${login.database}` : '';
  byId('views').hidden = byId('logout').hidden = !login;
  form.hidden = Boolean(login);
  showOffline(null);
}

function showOffline(error, updated) {
  byId('offline').hidden = !error;
  byId('view').classList.toggle('stale', Boolean(error));
  if (error) byId('offline').replaceChildren(h('div', h('strong', error.message), ' ', error.hint, updated && ` The data below is from ${format.clock(updated)}.`));
}

async function showView() {
  const login = currentLogin();
  if (!login) return;
  const name = views.has(location.hash.slice(1)) ? location.hash.slice(1) : 'cluster';
  for (const link of byId('views').children) link.ariaCurrent = link.hash === `#${name}` ? 'page' : null;
  const view = views.get(name)();
  showPage(login, view);
  for (let updated; current === view; await new Promise(resolve => setTimeout(resolve, refreshInterval))) {
    // A refresh would clear the text that the user is selecting.
    if (updated && (document.hidden || !getSelection().isCollapsed)) continue;
    const [data, error] = await call(name, view.request?.()).then(data => [data], error => [null, error]);
    if (current !== view) return;
    if (error?.status === 401) {
      await logOut();
      return showLogin(error);
    }
    showOffline(error, updated);
    if (data) {
      view.update(data);
      updated = Date.now();
    }
  }
}

/** Shows the login form. On the first visit, it logs in without asking if a trust rule allows that. */
async function showLogin(error) {
  try {
    const {user, database, trusted, passwords} = await call('login');
    if (trusted && isFirstVisit()) {
      await logIn({user, database});
      showView();
      return;
    }
    form.elements.user.value ||= user;
    form.elements.database.value ||= database;
    form.elements.password.disabled = !passwords;
    byId('login-note').hidden = passwords;
  } catch (e) {
    error = e;
  }
  showPage(null, null);
  byId('login-error').replaceChildren(error ? failure(error) : '');
}

form.elements.password.disabled = true; // until the node says that it accepts passwords
form.addEventListener('submit', event => {
  event.preventDefault();
  const credentials = Object.fromEntries(new FormData(form));
  form.elements.password.value = '';
  logIn(credentials).then(showView, showLogin);
});
byId('logout').addEventListener('click', () => logOut().then(() => showLogin()));

const root = document.documentElement;
if (localStorage.getItem('ssmr-theme')) root.dataset.theme = localStorage.getItem('ssmr-theme');
byId('theme').addEventListener('click', () => {
  const dark = root.dataset.theme ? root.dataset.theme === 'dark' : matchMedia('(prefers-color-scheme: dark)').matches;
  root.dataset.theme = dark ? 'light' : 'dark';
  localStorage.setItem('ssmr-theme', root.dataset.theme);
});

addEventListener('pointermove', moveTooltip);
addEventListener('hashchange', showView);
if (currentLogin()) showView();
else showLogin();
