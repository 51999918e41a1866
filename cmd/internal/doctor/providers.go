package doctor

// checkProviders reports the OpenID Connect providers whose keys a member cannot get. It serves all other clients,
// so that is only a warning.
func checkProviders(found *Findings, p *Probe) {
	const help = "check the provider, and its entry in oidc.providers"
	for _, state := range p.Providers {
		switch {
		case state.Problem == "":
		case state.HasKeys:
			found.warn("oidc", help, "%s cannot renew the keys of the provider %s, and uses the cached keys: %s", p.ID, state.Name, state.Problem)
		default:
			found.warn("oidc", help, "%s has no keys of the provider %s, whose users cannot log in: %s", p.ID, state.Name, state.Problem)
		}
	}
}

// confirmProviders records that check as passed, if a member has a provider and none has a finding.
func confirmProviders(found *Findings, probes []Probe) {
	for i := range probes {
		if len(probes[i].Providers) > 0 {
			found.okIfNone("oidc", "no OpenID Connect provider fails")
		}
	}
}
