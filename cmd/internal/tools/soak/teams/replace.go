package teams

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
)

// ReplacePassword gives a team a new password.
func (ts *Teams) ReplacePassword() error {
	t, password := ts.next(), rand.Text()
	old := t.login(withPassword)
	if err := ts.run(command{"user", "password", t.name, "--password", password}); err != nil {
		return err
	}
	t.setSecret(withPassword, password)
	return t.checkEnded("a replaced password", old)
}

// ReplaceToken gives a team new tokens, and revokes those before.
func (ts *Teams) ReplaceToken() error {
	t := ts.next()
	old := t.login(withToken)
	for _, kind := range []secretKind{forAccountStream, forTokenStream, withToken} {
		revoke := t.asOwner("token", "revoke", t.login(kind).secret)
		if err := t.addToken(kind); err != nil {
			return err
		}
		if err := ts.run(revoke); err != nil {
			return err
		}
	}
	return t.checkEnded("a revoked token", old)
}

// ReplaceAccount removes the account of a team, and makes another under its name.
func (ts *Teams) ReplaceAccount() error {
	t := ts.next()
	password, token := t.login(withPassword), t.login(withToken)
	if err := ts.run(command{"user", "remove", t.name}); err != nil {
		return err
	}
	probe := t.node("probe")
	err := ts.run(command{"create", probe, string(value{Team: t.name}.encode())}, command{"delete", probe})
	if err != nil && !strings.Contains(err.Error(), t.rule()) {
		return err
	}
	ts.Report.Note(RemovedAuthor, err == nil, "%v", err)
	t.account++
	if err := t.addAccount(); err != nil {
		return err
	}
	if err := ts.run(t.grant(), t.installRule()); err != nil {
		return err
	}
	if err := t.checkEnded("the password of a removed account", password); err != nil {
		return err
	}
	if err := t.checkEnded("the token of a removed account", token); err != nil {
		return err
	}
	return t.addStreams()
}

// ReplaceSpace removes the space of a team with all its nodes, and makes another under its name. The watchers stay.
func (ts *Teams) ReplaceSpace() error {
	t := ts.next()
	t.inUse.Lock()
	defer t.inUse.Unlock()
	t.generation.Add(1)
	var revision int64
	err := retry(func(ctx context.Context) (err error) {
		_, revision, err = t.readAt(ctx, t.node("etcd"), 0)
		return err
	})
	if err != nil {
		return err
	}
	err = ts.run(t.asOwner("validator", "remove", t.rule()), t.asOwner("delete", "--recursive", t.root()+"/values"),
		command{"space", "remove", t.name, "--force"})
	if err != nil {
		return err
	}
	// The space's node stays for this read. Without it, the private ACL of etcd's root would hide the key anyway.
	var data []byte
	refused, err := compacted.await(func(ctx context.Context) (err error) {
		data, _, err = t.neighbour().readAt(ctx, t.node("etcd"), revision)
		return err
	})
	if err != nil {
		return fmt.Errorf("read the removed space %s: %w", t.name, err)
	}
	ts.Report.Note(RemovedSpace, refused, "another team read %q at an earlier revision", data)
	if err := ts.run(command{"delete", "--recursive", t.root()}); err != nil {
		return err
	}
	return t.addSpace()
}

// readAt reads a key at a revision, over a new connection.
func (t *team) readAt(ctx context.Context, path string, revision int64) (data []byte, now int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := dialEtcd(ctx, t.login(withToken))
	if err != nil {
		return nil, 0, err
	}
	defer c.close()
	return c.getAt(ctx, path, revision)
}

// checkEnded checks that every protocol refuses a login.
func (t *team) checkEnded(what string, l login) error {
	for _, p := range protocols {
		refused, err := wrongLogin.await(func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, callTimeout)
			defer cancel()
			c, err := p.open(ctx, l)
			if err != nil {
				return err
			}
			defer c.close()
			return c.put(ctx, t.root()+"/marker", []byte(what))
		})
		if err != nil {
			return fmt.Errorf("try %s through %s: %w", what, p.name, err)
		}
		t.all.Report.Note(Logins, refused, "%s of %s wrote through %s at %s", what, t.name, p.name, l.server.ID)
	}
	return nil
}
