package access

import (
	"context"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// etcdClients is the SASL name that etcd's port may give to all of its clients, so it names no user.
const etcdClients = "etcd-frontend"

// serviceSuffix ends the credentials of a service account.
const serviceSuffix = ".service"

// UserOf returns the user against whose limits a client counts. That is the first of these that the client has:
//
//   - the account of its last login, or PROVIDER:USER; for all service accounts of a space, SPACE.*
//   - sasl:NAME, for a user of Kerberos or of the server's configuration
//   - x509:SUBJECT, for a certificate
//
// Otherwise UserOf returns "". An address and a digest name no user, because a client can choose them.
//
// The identities must be complete, like those of a session or of sdk.LogIn. For others, call [FindUser].
func UserOf(who []sdk.Identity) string {
	if account := accountOf(who); account != "" {
		return account
	}
	var certificate string
	for _, id := range slices.Backward(who) {
		switch {
		case id.Scheme == sdk.SchemeSASL && id.ID != etcdClients:
			return sdk.SchemeSASL + ":" + id.ID
		case id.Scheme == "x509":
			certificate = id.ID
		}
	}
	if certificate == "" {
		return ""
	}
	return "x509:" + certificate
}

// accountOf returns the user in the last credential that names one, or "".
func accountOf(who []sdk.Identity) string {
	for _, id := range slices.Backward(who) {
		if id.Scheme != sdk.SchemeCredential {
			continue
		}
		if slash := strings.LastIndexByte(id.ID, '/'); slash > 0 {
			if strings.HasSuffix(id.ID, serviceSuffix) {
				space, _, _ := strings.Cut(id.ID, ".")
				return space + ".*"
			}
			return id.ID[:slash]
		}
	}
	return ""
}

// FindUser returns [UserOf] for what a frontend has seen of a client. Without a login it asks the host for the account to
// which the certificate or else the address is linked, so call it once for a connection or a login. If the host cannot
// answer, the certificate is the user.
func FindUser(ctx context.Context, host sdk.Host, who []sdk.Identity) string {
	if account := accountOf(who); account != "" {
		return account
	}
	for _, scheme := range []string{sdk.SchemeKeys, "x509", "ip"} {
		for _, id := range who {
			if id.Scheme != scheme {
				continue
			}
			linked, _ := sdk.LinkedLogin(ctx, host, id)
			if linked != nil {
				return UserOf(linked)
			}
		}
	}
	return UserOf(who)
}
