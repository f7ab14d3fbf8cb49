// Calls to the node, and the login of this tab.

const storageKey = 'ssmr-login';
const timeout = 20000;

/** Returns {token, user, database}, or null. */
export const currentLogin = () => JSON.parse(sessionStorage.getItem(storageKey));

/** Calls the API. A failure throws {message, hint, code, status}; status is 0 if the node did not respond. */
export async function call(path, body, method = body ? 'POST' : 'GET') {
  let response, result;
  try {
    response = await fetch(`api/${path}`, {
      method,
      body: JSON.stringify(body),
      headers: {'Content-Type': 'application/json', Authorization: `Bearer ${currentLogin()?.token ?? ''}`},
      signal: AbortSignal.timeout(timeout),
    });
    result = await response.json();
  } catch {
    throw {status: 0, message: 'This node does not respond.', hint: 'Every node serves the console, so try another one.'};
  }
  if (!response.ok) throw {...result.error, status: response.status};
  return result;
}

export async function logIn(credentials) {
  sessionStorage.setItem(storageKey, JSON.stringify(await call('login', credentials)));
}

export async function logOut() {
  await call('login', undefined, 'DELETE').catch(() => {});
  sessionStorage.setItem(storageKey, 'null');
}

/** Reports whether nobody has logged in or out in this tab yet. */
export const isFirstVisit = () => sessionStorage.getItem(storageKey) === null;
