package main

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

// securedEtcd is etcd's protocol with TLS and logins. Each team shows its password once, and its clients share the token: etcd
// would need minutes to check the passwords of thousands of clients.
type securedEtcd struct {
	tls    *tls.Config
	tokens [teams]string
}

// connect returns a client of a team, whose connections come from dial.
func (e *securedEtcd) connect(ctx context.Context, t team, dial func(context.Context) (net.Conn, error)) (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{Endpoints: []string{"https://" + farHost + ":1"}, TLS: e.tls, Token: e.tokens[t],
		Context: ctx, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return dial(ctx) })},
	})
}

// connectTo returns a client of one server.
func (e *securedEtcd) connectTo(ctx context.Context, client int, server string) (*clientv3.Client, error) {
	return e.connect(ctx, teamOf(client), func(ctx context.Context) (net.Conn, error) { return dialAs(ctx, client, server) })
}

// setUp creates the keys, users and roles, turns logins on, and gets the tokens.
func (e *securedEtcd) setUp(ctx context.Context, server string) error {
	c, err := e.connectTo(ctx, 0, server)
	if err != nil {
		return err
	}
	defer c.Close()
	password := rand.Text()
	addUser := func(name string) error {
		_, userErr := c.UserAdd(ctx, name, password)
		_, roleErr := c.RoleAdd(ctx, name)
		_, grantErr := c.UserGrantRole(ctx, name, name)
		return errors.Join(userErr, roleErr, grantErr)
	}
	err = together(teams, func(i int) error {
		t := team(i)
		var puts []clientv3.Op
		for n := range keys / teams {
			puts = append(puts, clientv3.OpPut(t.key(n), string(value)))
		}
		_, putErr := c.Txn(ctx).Then(puts...).Commit()
		userErr := addUser(t.name())
		_, err := c.RoleGrantPermission(ctx, t.name(), t.root()+"/", clientv3.GetPrefixRangeEnd(t.root()+"/"),
			clientv3.PermissionType(clientv3.PermReadWrite))
		return errors.Join(putErr, userErr, err)
	})
	if err := errors.Join(err, addUser("root")); err != nil {
		return err
	}
	if _, err := c.AuthEnable(ctx); err != nil {
		return err
	}
	return together(teams, func(i int) error {
		login, err := c.Authenticate(ctx, team(i).name(), password)
		if err == nil {
			e.tokens[i] = login.Token
		}
		return err
	})
}

// put implements driver. A connection has one user, so the sessions of a team at one server share one.
func (e *securedEtcd) put(ctx context.Context, servers []string, l load) (measured, error) {
	clients := make([]*clientv3.Client, min(l.sessions, teams*len(servers)))
	for i := range clients {
		c, err := e.connectTo(ctx, i, servers[i%len(servers)])
		if err != nil {
			return measured{}, err
		}
		defer c.Close()
		clients[i] = c
	}
	tables := make([]mergeTree, l.sessions)
	err := together(l.sessions, func(i int) error {
		first := []clientv3.Op{clientv3.OpGet(teamOf(i).key(0), clientv3.WithSerializable())} // connects
		if l.what == "clickhouse" {
			tables[i] = newMergeTree(teamOf(i))
			for _, path := range tables[i].nodes() {
				first = append(first, clientv3.OpPut(path, string(value)))
			}
		}
		_, err := clients[i%len(clients)].Txn(ctx).Then(first...).Commit()
		return err
	})
	if err != nil {
		return measured{}, err
	}
	return pump(l, func(i, n int) error {
		session := i % l.sessions
		op := clientv3.OpGet(teamOf(session).randomKey(), clientv3.WithSerializable())
		switch l.what {
		case "set":
			op = clientv3.OpPut(teamOf(session).randomKey(), string(value))
		case "clickhouse":
			op = etcdMix(tables[session], n)
		}
		response, err := clients[session%len(clients)].Do(ctx, op)
		if err == nil && op.IsTxn() && !response.Txn().Succeeded {
			return errors.New("a transaction has failed")
		}
		return err
	})
}

// etcdMix returns request n of ClickHouse's mix, as a transaction or a range.
func etcdMix(m mergeTree, n int) clientv3.Op {
	oldest, newest := n/mixSteps, n/mixSteps+tableParts
	switch n % mixSteps {
	case 1:
		return clientv3.OpGet(m.log()+"/", clientv3.WithPrefix(), clientv3.WithKeysOnly(), clientv3.WithSerializable())
	case 2:
		return clientv3.OpGet(m.entry(newest), clientv3.WithSerializable())
	}
	version := func(key string, is int) clientv3.Cmp { return clientv3.Compare(clientv3.Version(key), "=", is) }
	return clientv3.OpTxn([]clientv3.Cmp{version(string(m), 1), version(m.entry(newest), 0), version(m.part(newest), 0)}, []clientv3.Op{
		clientv3.OpPut(m.entry(newest), string(value)), clientv3.OpPut(m.part(newest), string(value)),
		clientv3.OpDelete(m.entry(oldest)), clientv3.OpDelete(m.part(oldest)), clientv3.OpPut(m.pointer(), string(value)),
	}, nil)
}

// holds reports whether a gauge of a server is 1. The metrics need no login.
func (e *securedEtcd) holds(ctx context.Context, server, name string) bool {
	at, err := netip.ParseAddrPort(server)
	if err != nil {
		return false
	}
	n, err := gauge(ctx, e.tls, netip.AddrPortFrom(at.Addr(), at.Port()-etcdClients+etcdHTTP).String(), name)
	return err == nil && n == 1
}

// read implements driver.
func (e *securedEtcd) read(ctx context.Context, server string) error {
	if !e.holds(ctx, server, "etcd_server_has_leader") {
		return fmt.Errorf("%s does not serve", server)
	}
	return nil
}

// leads implements driver.
func (e *securedEtcd) leads(ctx context.Context, server string) bool {
	return e.holds(ctx, server, "etcd_server_is_leader")
}

// term implements securedProtocol.
func (e *securedEtcd) term(ctx context.Context, s *server) (int, error) {
	c, err := e.connectTo(ctx, 0, s.client)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	got, err := c.Get(ctx, team(0).key(0))
	if err != nil {
		return 0, err
	}
	return int(got.Header.RaftTerm), nil
}

// join implements securedProtocol. The session is a lease that the client keeps alive.
func (e *securedEtcd) join(ctx context.Context, number int, dial func(context.Context) (net.Conn, error)) (resident, error) {
	c, err := e.connect(ctx, teamOf(number), dial)
	if err != nil {
		return resident{}, err
	}
	lease, err := c.Grant(ctx, int64(sessionTimeout/time.Second))
	if err != nil {
		return resident{}, errors.Join(err, c.Close())
	}
	r := resident{
		write: func(ctx context.Context) error {
			_, err := c.Put(ctx, fmt.Sprintf("%s/client-%016x", teamOf(number).root(), lease.ID), string(value), clientv3.WithLease(lease.ID))
			if errors.Is(err, rpctypes.ErrLeaseNotFound) {
				return errSessionLost
			}
			return err
		},
		leave: func() {
			ctx, cancel := context.WithTimeout(ctx, patience)
			defer cancel()
			_, _ = c.Revoke(ctx, lease.ID) // it runs out otherwise
			_ = c.Close()
		},
	}
	_, err = c.KeepAlive(ctx, lease.ID) // the client drops the replies that nobody takes
	return r, errors.Join(err, r.write(ctx))
}
