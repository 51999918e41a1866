package conform

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/grove-coordination/grove/sdk/plugin"
)

// The user that the server of the checks knows.
const testUser, testPassword = "conform", "open-sesame"

// login: where the server requires a login, the program survives a stranger, gives it nothing, and serves a user.
func login(ctx context.Context, t *trial) error {
	if t.subject.grantsAny("as:world:anyone", "as:world") {
		return none("the grant as:world:anyone lets clients in without a login")
	}
	host, err := t.subject.host(ctx, t.node, true)
	if err != nil {
		return err
	}
	t.stop()
	defer func(open *witness) { t.stop(); t.witness, t.login = open, nil }(t.witness)
	t.witness, t.login = newWitness(host, t.safety), []string{"GROVE_USER=" + testUser, "GROVE_PASSWORD=" + testPassword}
	if err = t.begin(ctx); err == nil {
		if !t.hasTCP() && len(t.subject.Client) == 0 {
			return none("the program reports no TCP address, so this check needs --client")
		}
		err = t.because(ctx, nil) // one that acts for itself may end without any client
	}
	if err != nil {
		return none(fmt.Sprintf("the program does not serve where a login is required; it may need the grant as:world:anyone: %v", err))
	}
	if len(t.subject.Client) == 0 {
		if err := t.visit(ctx, 1); err != nil {
			return err
		}
		return t.alive()
	}
	credentials := t.login
	serves := func(login []string) error { t.login = login; return t.visit(ctx, 1) }
	first, user := serves(nil), serves(credentials)
	last := serves(nil) // would get a session that the user has left
	strangerServed := first == nil || last == nil
	switch loggedIn := t.witness.loggedIn.Load(); {
	case t.alive() != nil:
		return t.alive()
	case first != nil && last == nil && loggedIn:
		return errors.New("the program serves a client without a login after another client has logged in")
	case strangerServed && t.witness.readsAll.Load():
		return errors.New("the program serves a client without a login, and reads in its own name with Follow, Snapshot or mirror.Host")
	case strangerServed && loggedIn:
		return errors.New("the program serves a client without a login")
	case strangerServed:
		return none("the client needs no data")
	case user != nil && loggedIn:
		return fmt.Errorf("after a login: %w", user)
	case user != nil:
		return none("the server refuses strangers, but no client logs in with GROVE_USER and GROVE_PASSWORD")
	}
	return nil
}

// Host runs a temporary server for the test of a frontend, until in ends. Users maps names to passwords.
func Host(ctx context.Context, in io.Reader, out io.Writer, entry Entry, users map[string]string, loginRequired bool) error {
	node, dir, err := openCoreWith(ctx, users)
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	defer node.Close()
	if err := entry.addAccounts(ctx, node, users); err != nil {
		return err
	}
	host, err := entry.host(ctx, node, loginRequired)
	if err != nil {
		return err
	}
	return plugin.ServeHost(ctx, in, out, host)
}
