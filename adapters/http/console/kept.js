// The token that outlasts a reload, in the storage of this tab. A password never gets there.

const key = `grove-token ${new URL("..", import.meta.url).pathname}`; // a proxy may serve several clusters below one origin

const keptFor = 3600_000; // milliseconds. A browser restores the storage of a closed tab, and a pasted token may last for years

/** Returns what keepToken has stored, or null. It removes a token that was stored an hour ago. */
export function keptToken() {
  try {
    const kept = JSON.parse(sessionStorage.getItem(key)), age = Date.now() - kept?.since;
    if (age >= 0 && age < keptFor) return kept;
    sessionStorage.removeItem(key);
  } catch { // the browser may forbid the storage
  }
  return null;
}

/** Stores a token, or removes the stored one for "". own says that a logout revokes it. Its hour begins at since. */
export function keepToken(token, own = false, since = Date.now()) {
  try {
    if (token) sessionStorage.setItem(key, JSON.stringify({ token, own, since }));
    else sessionStorage.removeItem(key);
  } catch { // the login then ends with the page
  }
}

setInterval(keptToken, 60_000); // so that a tab that is closed later leaves no token
