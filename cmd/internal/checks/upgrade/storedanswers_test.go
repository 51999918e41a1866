//go:build upgrade

package upgrade

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/history"
)

// answers has what a server has answered, by question. The archives have the questions and the form of the answers, so
// this file may get more questions, but must keep the present ones.
type answers map[string]string

// expiring begins the questions whose answers change when the tokens and the old passwords of a sample reach their date.
const expiring = "expiring "

// addJSON adds an answer for each field of a value, so that a later version may have more fields.
func (a answers) addJSON(question string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for key, inner := range value {
			a.addJSON(question+" ."+key, inner)
		}
	case []any:
		a[question+" length"] = fmt.Sprint(len(value))
		for i, inner := range value {
			a.addJSON(fmt.Sprintf("%s [%d]", question, i), inner)
		}
	case nil, bool, string, json.Number:
		a[question] = fmt.Sprint(value)
	default:
		text, _ := json.Marshal(value) // it has come as JSON
		a.addJSON(question, decodeAll(string(text))[0])
	}
}

func decodeAll(text string) (values []any) {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	for {
		var value any
		if decoder.Decode(&value) != nil {
			return values
		}
		values = append(values, value)
	}
}

// outcome describes the result of a request without the wording of its error.
func outcome(err error) string {
	var code sdk.Code
	switch text := fmt.Sprint(err); {
	case err == nil:
		return "accepted"
	case strings.Contains(text, "validator failed"):
		return "failed"
	case strings.Contains(text, "refused by"), errors.Is(err, sdk.CodeBadArguments): // the first release sends only the code
		return "refused"
	case errors.As(err, &code):
		return fmt.Sprint("code ", int(code))
	}
	return status.Code(err).String()
}

// read asks the questions that change nothing.
func (d *sample) read(s *server) answers {
	a, admin := make(answers), s.dial(super)
	defer admin.Close()
	if d.Rules { // the sample was written without the etcd port
		succeeds(s.t, "the etcd frontend creates its root", func(ctx context.Context) error {
			_, _, err := admin.Get(ctx, "/etcd")
			return err
		})
	}
	a.readTree(s, admin)
	if d.Rules {
		maps.Copy(a, recordVerdicts(s))
		return a
	}
	if !d.Restore {
		changes := slices.DeleteFunc(decodeAll(s.page("/feed?from=0")), func(c any) bool { return !strings.Contains(fmt.Sprint(c), "/config/app") })
		a.addJSON("change log", changes)
	}
	if d.Level >= 3 {
		for _, id := range []int64{annsLease, etcdLease, teamLease, 501, 502, 503, keptLease, keptLease + 1, keptLease + 2, keptLease + 3} {
			lease, err := admin.Do(s.t.Context(), sdk.Op{Kind: sdk.OpGetLease, Lease: id})
			if a[fmt.Sprint("lease ", id)] = outcome(err); err == nil {
				held := time.Until(time.UnixMilli(lease.Stat.Mtime)) > leaseTime && d.Level >= 5
				a[fmt.Sprint("lease ", id)] = fmt.Sprint(lease.Attributes.TTL, lease.Children, held)
			}
		}
		a.readKeys(s, d)
	}
	if d.Level >= 4 {
		a.readAccounts(s, admin, d)
	}
	if d.Level >= 8 {
		a.addJSON("a deleted queue", deletedAttributes(s.t, admin, "/lab/queue2"))
	}
	if d.Level >= 8 && !d.Restore {
		d.replay(s, "root", largeKey, func(i int, kv *mvccpb.KeyValue) {
			a[fmt.Sprint("large value ", i)] = fmt.Sprintf("%x", sha256.Sum256([]byte(describeKey(kv))))
		})
	}
	return a
}

// readTree reads the nodes and their histories, except what a server writes when it starts.
func (a answers) readTree(s *server, admin *client.Client) {
	for path, node := range tree(s.t, admin) {
		switch {
		case strings.HasPrefix(path, sdk.FrontendsRoot), path == "/zookeeper/config":
		case slices.Contains([]string{"/", "/etcd", sdk.GroveRoot, sdk.ZooKeeperRoot}, path):
			acl, _, err := admin.GetACL(s.t.Context(), path)
			must(s.t, err)
			a.addJSON("ACL "+path, acl)
		case len(node) > 64<<10: // a module
			a["node "+path] = fmt.Sprintf("%x", sha256.Sum256([]byte(node)))
		default:
			a["node "+path] = node
		}
	}
	for _, path := range append([]string{"/config/app", shopConfig, "/noted", "/lab/deleted1", "/lab/deleted2"}, fullHistories...) {
		changes, _ := history.Changes(s.t.Context(), admin, path) // the sample may have no such history
		a["history "+path] = fmt.Sprint(len(changes), " changes")
		for i, c := range changes {
			a[fmt.Sprint("history ", path, " ", i)] = fmt.Sprintf("%d %d %d %d %d %s %s %d %.100q",
				c.Number, c.Zxid, c.Time, c.Kind, c.Version, c.Who, c.From, c.Session, c.Data)
		}
	}
}

// askKeys repeats a request to the etcd port until it has a final result, and returns its outcome.
func (d *sample) askKeys(s *server, user string, request func(context.Context, *grpc.ClientConn) error) (result string) {
	final := func(ctx context.Context, conn *grpc.ClientConn) error {
		err := request(ctx, conn)
		if code := status.Code(err); code == codes.Unavailable || code == codes.DeadlineExceeded || isCompiling(err) {
			return err
		}
		result = outcome(err)
		return nil
	}
	if d.Level >= 4 {
		s.askAs(user, "answers "+user, final)
	} else {
		s.askEtcd("answers", final)
	}
	return result
}

// readKeys reads etcd's keys at the latest revision, and in a data directory also at the revisions before it.
func (a answers) readKeys(s *server, d *sample) {
	ranges := [][3]string{{"", "\x00", "\x00"}}
	if d.Level >= 4 {
		ranges = [][3]string{{"app", appStart, appEnd}, {"app", "/other", ""}}
	}
	if d.Level >= 5 {
		ranges = append(ranges, [3]string{"team", reusedKey, ""}, [3]string{"team", "/team/", "/team0"})
		a["note of a copy"] = askNote(s, "{}")
	}
	for _, r := range ranges {
		question := fmt.Sprintf("keys %q", r)
		a[question] = d.askKeys(s, r[0], func(ctx context.Context, conn *grpc.ClientConn) error {
			kv, request := pb.NewKVClient(conn), &pb.RangeRequest{Key: []byte(r[1]), RangeEnd: []byte(r[2])}
			reply, err := kv.Range(ctx, request)
			latest := stateOf(reply)
			a[question+" now"] = fmt.Sprint(latest.keys)
			for request.Revision = latest.revision; err == nil && !d.Restore && request.Revision > max(latest.revision-30, 0); request.Revision-- {
				reply, refusal := kv.Range(ctx, request)
				if refusal != nil && status.Code(refusal) != codes.OutOfRange {
					return refusal
				}
				a[fmt.Sprint(question, " at ", request.Revision)] = fmt.Sprint(outcome(refusal), stateOf(reply).keys)
			}
			return err
		})
	}
}

// readAccounts lists the accounts and all that belongs to them, and tries their logins.
func (a answers) readAccounts(s *server, admin *client.Client, d *sample) {
	lists := decodeAll(listAccess(s.t, admin))[0].([]any)
	a.addJSON(expiring+"accounts", lists[0])
	a.addJSON("roles", lists[1])
	a.addJSON(expiring+"tokens", lists[2])
	a.addJSON("spaces", lists[3])
	if d.Level >= 5 {
		for _, stream := range accessReply(s.t, admin, access.ListStreams).Streams {
			a[fmt.Sprint(expiring, "stream ", stream.ID)] = fmt.Sprint(stream.Account, stream.Paths, stream.OfTokens, stream.Created)
		}
	}
	logins := make(map[string]string)
	for round := range 3 {
		logins[fmt.Sprint(expiring, "owner's password ", round)] = "owner:" + ownersPassword(round)
	}
	for name, token := range d.Tokens {
		logins[expiring+name] = token
	}
	if d.Level >= 5 {
		logins["team"] = "team:" + passwordOf("team")
		checkLinkedAddress(s)
	}
	if d.Level >= 7 {
		logins[keptService] = keptService + ":" + passwordOf(keptService)
	}
	for question, secret := range logins {
		k, err := client.Dial(s.t.Context(), client.Config{Servers: []string{s.ZooKeeper}, Auth: []client.Credential{account(secret)}})
		a[question] = outcome(err)
		if err == nil {
			for _, path := range []string{shopConfig, "/shop/limits", "/etcd/team", "/lab"} {
				_, _, err := k.Get(s.t.Context(), path)
				a[question+" reads "+path] = outcome(err)
			}
			_ = k.Close() // an election can hide the answer
		}
	}
}

// consume reads the messages and the offset of each durable consumer, and its next message. A backup has only the consumer.
func (d *sample) consume(s *server) answers {
	a := make(answers)
	for name, user := range d.Consumers {
		var login []nats.Option
		if user != "" {
			login = append(login, nats.UserInfo(user, passwordOf(user)))
		}
		s.askNATS("has the consumer "+name, func(ctx context.Context, _ *nats.Conn, stream jetstream.Stream) error {
			consumer, err := stream.Consumer(ctx, name)
			if err != nil {
				return err
			}
			info := consumer.CachedInfo()
			a[name] = fmt.Sprint(info.Config.FilterSubject, " ", info.Config.AckWait, " ", info.Config.MaxAckPending)
			if d.Restore {
				return nil
			}
			for after := uint64(0); ; {
				m, err := stream.GetMsg(ctx, after+1, jetstream.WithGetMsgSubject(info.Config.FilterSubject))
				if errors.Is(err, jetstream.ErrMsgNotFound) {
					break
				} else if err != nil {
					return err
				}
				a[fmt.Sprint(name, " message ", m.Sequence)] = fmt.Sprintf("%d %s %q", m.Time.UnixNano(), m.Header.Get(nats.MsgIdHdr), m.Data)
				after = m.Sequence
			}
			next, err := consumer.Next(jetstream.FetchContext(ctx))
			if err == nil {
				a[name+" continues"] = fmt.Sprintf("after %d with %q", info.AckFloor.Stream, next.Data())
			}
			return err
		}, login...)
	}
	return a
}

// write tries the writes whose results depend on stored counters, ACLs, quotas, rules, leases and accounts.
func (d *sample) write(s *server) answers {
	a, t := make(answers), s.t
	if d.Rules {
		return a
	}
	admin, ann, bob := s.dial(super), s.dial(annsLogin), s.dial()
	try := func(question string, k *client.Client, op sdk.Op) {
		eventually(t, "the server has compiled its rules", func() bool {
			err := do(t, k, op)
			a[question] = outcome(err)
			return !isCompiling(err)
		})
	}
	setTo := func(path, data string) sdk.Op {
		return sdk.Op{Kind: sdk.OpSetData, Path: path, Data: []byte(data), Version: sdk.AnyVersion}
	}
	job, err := bob.Create(t.Context(), "/queue/job-", nil, sdk.ModePersistentSequential, nil)
	a["next job"] = fmt.Sprint(job, err)
	try("bob writes ann's node", bob, setTo("/private", "bob"))
	try("ann writes her node", ann, setTo("/private", "ann"))
	try("within the quota", bob, setTo("/limited", strings.Repeat("x", 100)))
	try("beyond the quota", bob, setTo("/limited", strings.Repeat("x", 101)))
	try("the module", bob, sdk.Op{Kind: sdk.OpCreate, Path: "/refused", Data: []byte("1"), ACL: sdk.OpenACL()})

	var values [][2]string
	if d.Level == 3 {
		try("bob renews ann's lease", bob, sdk.Op{Kind: sdk.OpRenewLease, Lease: annsLease})
		try("ann revokes her lease", ann, sdk.Op{Kind: sdk.OpRevokeLease, Lease: annsLease})
		try("a node of that lease", ann, sdk.Op{Kind: sdk.OpGetACL, Path: "/leased/0"})
		for _, value := range []string{`{"port": 65536, "replicas": 9}`, `{"port": 1, "replicas": 1}`, "port: 1", "no JSON", "[]", ""} {
			for _, rule := range []string{"schema", "cel", "builtin"} {
				values = append(values, [2]string{"/rules/" + rule, value})
			}
		}
		a.writeKeys(s, d)
	}
	if d.Level >= 4 {
		values = append(values, [2]string{shopConfig, `{"replicas": 51}`}, [2]string{shopConfig, `{"replicas": 50}`},
			[2]string{"/shop/large", strings.Repeat("x", shopQuota)})
	}
	if d.Level >= 5 {
		values = append(values, [2]string{"/capped", `{"n": 3}`}, [2]string{"/capped", `{"n": 4}`})
	}
	if d.Level >= 6 {
		for _, rule := range level6Rules {
			values = append(values, [2]string{"/lab/" + rule.name, rule.accepted}, [2]string{"/lab/" + rule.name, rule.refused})
		}
	}
	if d.Level >= 7 {
		values = append(values, [2]string{"/lab/jobs/lock-1", "no JSON"}, [2]string{"/lab/jobs/nightly", "no JSON"})
	}
	if d.Level >= 8 {
		for _, rule := range level8Rules {
			values = append(values, [2]string{"/lab/" + rule.name, rule.accepted}, [2]string{"/lab/" + rule.name, rule.refused})
		}
	}
	for _, v := range values {
		question := fmt.Sprintf("put %s %.40q", v[0], v[1])
		try(question, admin, put(v[0], v[1], 0))
		data, _, err := admin.Get(t.Context(), v[0])
		a[question+" leaves"] = fmt.Sprintf("%s %q", outcome(err), data)
	}
	if d.Level >= 5 {
		a["unlock"] = d.askKeys(s, "team", func(ctx context.Context, conn *grpc.ClientConn) error {
			return errorOf(v3lockpb.NewLockClient(conn).Unlock(ctx, &v3lockpb.UnlockRequest{Key: d.Lock}))
		})
		a["keys of the lock"] = fmt.Sprint(countLockKeys(s))
		for _, round := range []int{2, 3} {
			_, err := access.Do(t.Context(), admin, access.Request{Do: access.RemoveAccount, Name: fmt.Sprint("author", round)})
			a[fmt.Sprint("remove author ", round)] = outcome(err)
			try(fmt.Sprint("lease of author ", round), admin, sdk.Op{Kind: sdk.OpGetLease, Lease: int64(500 + round)})
		}
		try("rule of a removed author", admin, put("/capped", `{"n": 4}`, 0))
	}
	if d.Level >= 6 {
		a["restore a deleted node"] = outcome(errorOf(history.Restore(t.Context(), admin, "/lab/deleted2", 0)))
		acl, _, _ := admin.GetACL(t.Context(), "/lab/deleted2") // the answer before has the cause
		a.addJSON("its ACL", acl)
	}
	return a
}

// writeKeys puts keys under keyRules, and has a watcher return that has missed all changes of the counter.
func (a answers) writeKeys(s *server, d *sample) {
	for _, rule := range keyRules {
		for i, value := range []string{`{"n": 1}`, `{"n": 10}`, `{"debug": 1}`, "a line of text", "7", ""} {
			for _, key := range []string{"/%s/key%d", "/%s/parent%d/key"} {
				request := &pb.PutRequest{Key: fmt.Appendf(nil, key, rule.name, i), Value: []byte(value)}
				a[fmt.Sprintf("key %s %q", request.Key, value)] = d.askKeys(s, "", func(ctx context.Context, conn *grpc.ClientConn) error {
					return errorOf(pb.NewKVClient(conn).Put(ctx, request))
				})
			}
		}
	}
	if !d.Restore {
		d.replay(s, "", counterKey, func(i int, kv *mvccpb.KeyValue) { a[fmt.Sprint("event ", i)] = describeKey(kv) })
	}
}

// replay watches a key from its creation on, and passes each of its values to note, with numbers from 1.
func (d *sample) replay(s *server, user, key string, note func(int, *mvccpb.KeyValue)) {
	d.askKeys(s, user, func(ctx context.Context, conn *grpc.ClientConn) error {
		reply, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte(key)})
		if err != nil {
			return err
		}
		events, err := replayKey(ctx, conn, key, reply.Kvs[0].CreateRevision, int(reply.Kvs[0].Version))
		for i, event := range events {
			note(i+1, event.Kv)
		}
		return err
	})
}

func isCompiling(err error) bool {
	return strings.Contains(fmt.Sprint(err), "not compiled on this server yet")
}
