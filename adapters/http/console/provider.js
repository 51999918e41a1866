// The login at an OpenID Connect provider: the authorization code flow with PKCE. The browser leaves the page and returns to it.

const key = "grove-login"; // of the login under way, in the tab's storage. It never holds a token

const home = () => location.origin + location.pathname;
const base64url = (bytes) => btoa(String.fromCharCode(...new Uint8Array(bytes))).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
const random = () => base64url(crypto.getRandomValues(new Uint8Array(32)));

/** Returns the providers that the server offers, or none if it does not answer. */
export function offeredProviders() {
  return fetch(new URL("providers.json", import.meta.url), { signal: AbortSignal.timeout(8000) }).then((response) => response.json())
    .then((all) => [...all]).catch(() => []);
}

/** Sends the browser to a provider. */
export async function beginLogin(provider) {
  if (!provider.authorization_endpoint) throw new Error(`The server has not learned where ${provider.name} logs users in. See “grove doctor”.`);
  if (!crypto.subtle) throw new Error("This login needs a console with https://, or on localhost.");
  const state = random(), verifier = random(), address = new URL(provider.authorization_endpoint);
  const parameters = {
    response_type: "code", client_id: provider.client_id, scope: provider.scopes.join(" "), redirect_uri: home(), state, nonce: random(),
    code_challenge_method: "S256", code_challenge: base64url(await crypto.subtle.digest("SHA-256", new TextEncoder().encode(verifier))),
  };
  for (const [name, value] of Object.entries(parameters)) address.searchParams.set(name, value);
  sessionStorage.setItem(key, JSON.stringify({ provider, state, verifier, hash: location.hash }));
  location.assign(address);
}

/** Returns a promise of the ID token if a provider has just sent the browser back, and otherwise null. It restores the address of the page. */
export function finishLogin() {
  const answer = new URLSearchParams(location.search);
  if (!answer.has("state")) return null;
  const begun = JSON.parse(sessionStorage.getItem(key));
  sessionStorage.removeItem(key);
  history.replaceState(null, "", home() + (begun?.hash ?? ""));
  return redeem(begun, answer);
}

async function redeem(begun, answer) {
  if (begun?.state !== answer.get("state")) throw new Error("This answer of a provider belongs to no login that this tab has begun.");
  const { name, client_id, token_endpoint } = begun.provider;
  const refusal = ({ error, error_description: text }) => new Error(`${name} has refused the login: ${text || error || "it sends no ID token"}`);
  if (!answer.has("code")) throw refusal(Object.fromEntries(answer));
  const body = new URLSearchParams({ grant_type: "authorization_code", code: answer.get("code"), client_id, redirect_uri: home(), code_verifier: begun.verifier });
  const tokens = await fetch(token_endpoint, { method: "POST", body, credentials: "omit", signal: AbortSignal.timeout(30_000) })
    .then((response) => response.json()).catch(() => {
      throw new Error(`${name} does not answer, or does not allow requests from ${location.origin} (CORS).`);
    });
  if (!tokens.id_token) throw refusal(tokens);
  return tokens.id_token;
}
