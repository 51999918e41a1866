// Package openid verifies the tokens of the OpenID Connect providers in the configuration, and maps their claims to roles.
//
// go-oidc reads a provider's discovery document and checks a token. This package keeps the keys itself, because go-oidc
// fetches them for every forged token, and never drops a key that the provider has withdrawn.
//
// [Verifier.Run] has one goroutine for each provider, and only that goroutine talks to it. A login with an unknown key asks
// the goroutine for a fetch, and waits for it.
package openid
