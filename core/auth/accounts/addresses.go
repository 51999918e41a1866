package accounts

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// An address is the weakest login. It counts only for a client that has no other, makes no superuser, and can get no
// password or token that would work from elsewhere.

const (
	schemeIP    = "ip"
	addressKind = "address" // in the ID of the credential
)

// addressTable holds the links of addresses and networks. The zero value is empty.
type addressTable struct {
	byNetwork map[netip.Prefix]link
	lengths   []int // of those networks, and of earlier ones; sorted
}

// put adds a link if it is one of an address.
func (t *addressTable) put(l link) {
	network, ok := networkOf(l.Identity)
	if !ok {
		return
	}
	if t.byNetwork == nil {
		t.byNetwork = map[netip.Prefix]link{}
	}
	t.byNetwork[network] = l
	if at, found := slices.BinarySearch(t.lengths, network.Bits()); !found {
		t.lengths = slices.Insert(t.lengths, at, network.Bits())
	}
}

func (t *addressTable) drop(l link) {
	if network, ok := networkOf(l.Identity); ok {
		delete(t.byNetwork, network)
	}
}

// find returns the link of the smallest network that has an address, and at most so many bits.
func (t *addressTable) find(address netip.Addr, bits int) (link, bool) {
	for _, length := range slices.Backward(t.lengths) {
		if length > bits {
			continue
		}
		if l, ok := t.byNetwork[netip.PrefixFrom(address, length).Masked()]; ok {
			return l, true
		}
	}
	return link{}, false
}

// ofClient returns the link for the identity of a client's address.
func (t *addressTable) ofClient(id sdk.Identity) (link, bool) {
	if len(t.byNetwork) == 0 || id.Scheme != schemeIP {
		return link{}, false
	}
	address, err := netip.ParseAddr(id.ID)
	if err != nil {
		return link{}, false
	}
	address = address.WithZone("").Unmap()
	return t.find(address, address.BitLen())
}

// networkOf parses ip:ADDRESS or ip:ADDRESS/BITS. It refuses an address with more bits than the network has.
func networkOf(id sdk.Identity) (netip.Prefix, bool) {
	if id.Scheme != schemeIP {
		return netip.Prefix{}, false
	}
	if address, err := netip.ParseAddr(id.ID); err == nil {
		return netip.PrefixFrom(address.Unmap(), address.Unmap().BitLen()), address.Zone() == ""
	}
	network, err := netip.ParsePrefix(id.ID)
	return network, err == nil && network == network.Masked() && !network.Addr().Is4In6()
}

// spelled returns the one spelling that the link of an address has. It returns any other identity as it is.
func spelled(id sdk.Identity) sdk.Identity {
	switch network, ok := networkOf(id); {
	case ok && network.IsSingleIP():
		id.ID = network.Addr().String()
	case ok:
		id.ID = network.String()
	}
	return id
}

// checkAddress returns an error unless an identity of the scheme ip can be linked.
func (e *edit) checkAddress(id sdk.Identity) *access.Error {
	if !e.at.Level.Has(feature.AddressLinks) {
		return invalid("the link of an address needs feature level %d, which 'grove member upgrade' turns on", feature.AddressLinks)
	}
	if _, ok := networkOf(id); !ok {
		return invalid("%.100q is no address such as 10.1.2.3, and no network such as 10.1.0.0/16 or 2001:db8::/32", id.ID)
	}
	return nil
}

// checkNoAdminByAddress refuses an account that has both the role admin and the link of an address.
func checkNoAdminByAddress(a *account, _ *access.Request) *access.Error {
	if slices.Contains(a.Roles, access.AdminRole) && slices.ContainsFunc(a.Links, func(l link) bool { return l.Identity.Scheme == schemeIP }) {
		return invalid("%s cannot have both the role admin and the link of an address", a.Name)
	}
	return nil
}

// endWiderLogins gives a new credential to the link that has so far decided for the addresses of each new link. Its clients
// then log in again, and some of them get the new account.
func (e *edit) endWiderLogins(a, old *account) {
	for i, added := range a.Links {
		network, ok := networkOf(added.Identity)
		if !ok || old != nil && slices.Contains(old.Links, added) {
			continue
		}
		wider, found := e.addresses.find(network.Addr(), network.Bits()-1)
		if !found || AccountOf(wider.Credential) == a.Name {
			continue
		}
		owner := *e.accounts[AccountOf(wider.Credential)]
		owner.Links = slices.Clone(owner.Links)
		owner.Links[slices.Index(owner.Links, wider)].Credential = e.newCredential(&owner, addressKind, i)
		e.Table.putAccount(&owner)
	}
}

// Linked returns the credential with which an address or a certificate logs in, or "".
func Linked(t *Table, id sdk.Identity) string {
	if id.Scheme != schemeIP {
		return t.links[id].Credential
	}
	l, _ := t.addresses.ofClient(id)
	return l.Credential
}

// isOfAddress reports whether an identity is the credential of an address's link.
func isOfAddress(id sdk.Identity) bool {
	return id.Scheme == sdk.SchemeCredential && strings.HasPrefix(id.ID[len(AccountOf(id.ID)):], "/"+addressKind+"-")
}

// withAddress adds the account of a client's address if the client has no other login, and otherwise removes it.
func (t *addressTable) withAddress(who []sdk.Identity, isSuper func(sdk.Identity) bool) []sdk.Identity {
	address := slices.IndexFunc(who, func(id sdk.Identity) bool { return id.Scheme == schemeIP })
	if address < 0 {
		return who
	}
	rest := who
	if at := slices.IndexFunc(who, isOfAddress); at >= 0 {
		account := AccountOf(who[at].ID)
		rest = without(who, who[at:at+1])
		if !LoggedIn(rest, account) {
			rest = without(rest, []sdk.Identity{identityOf(account)})
		}
	}
	isLogin := func(id sdk.Identity) bool {
		return id.Scheme == sdk.SchemeCredential || id.Scheme == sdk.SchemeSASL || id.Scheme == sdk.SchemeSuper || isSuper(id)
	}
	if slices.ContainsFunc(rest, isLogin) {
		return rest
	}
	if l, linked := t.ofClient(who[address]); linked && len(rest) == len(who) {
		return append(slices.Clip(who), Proves(l.Credential)...)
	}
	return who
}

// notByAddress returns a test for superusers that ignores the account of a client's address.
func notByAddress(who []sdk.Identity, isSuper func(sdk.Identity) bool) func(sdk.Identity) bool {
	at := slices.IndexFunc(who, isOfAddress)
	if at < 0 {
		return isSuper
	}
	name := identityOf(AccountOf(who[at].ID))
	return func(id sdk.Identity) bool { return id != name && isSuper(id) }
}
