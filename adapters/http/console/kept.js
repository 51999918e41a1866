// The token that outlasts a reload, in the storage of this tab. A password never gets there.

const key = `grove-token ${new URL("..", import.meta.url).pathname}`; // a proxy may serve several clusters below one origin

/** Returns what keepToken has stored, or null. */
export function keptToken() {
  try {
    return JSON.parse(sessionStorage.getItem(key));
  } catch { // the browser may forbid the storage
    return null;
  }
}

/** Stores a token, or removes the stored one for "". own says that a logout revokes it. */
export function keepToken(token, own = false) {
  try {
    if (token) sessionStorage.setItem(key, JSON.stringify({ token, own }));
    else sessionStorage.removeItem(key);
  } catch { // the login then ends with the page
  }
}
