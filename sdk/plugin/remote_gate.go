package plugin

import (
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// Admit implements sdk.Gate. The gate in the server does not see the memory of this process, so the client has no limits.
func (r *remote) Admit(string, string, func(error)) sdk.Client {
	return remoteClient{Client: sdk.Admit(nil, "", "", nil), remote: r}
}

// remoteClient is a client without limits that tells the server of the requests that the frontend refuses.
type remoteClient struct {
	sdk.Client
	remote *remote
}

// RefuseLarge implements sdk.Client.
func (c remoteClient) RefuseLarge(who []sdk.Identity, o *sdk.Op) *sdk.Rejection {
	refused := &pluginpb.TooLarge{Identities: each(who, identity), Kind: int32(o.Kind), Path: []byte(o.Path)}
	_ = c.remote.link.tell(c.remote.life, &pluginpb.Frame{Body: &pluginpb.Frame_TooLarge{TooLarge: refused}}) // the server may be gone
	return c.Client.RefuseLarge(who, o)
}
