package clusterdir

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
	"golang.org/x/crypto/bcrypt"

	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
)

// passwordFile edits the text of a file with users. It keeps what the operator has added.
type passwordFile interface {
	names() ([]string, error)
	set(name, password string) error
	remove(name string) error
	bytes() []byte
}

const originalNote = "# Edit only the file in the folder authority. The commands of 'grove init' copy it to the members.\n"

// saslUsers holds the text of sasl.users_file.
type saslUsers struct{ text string }

func newSASLUsers() *saslUsers {
	return &saslUsers{"# The users of ZooKeeper's protocol and of HTTP, as NAME:PASSWORD.\n" + originalNote}
}

func (u *saslUsers) bytes() []byte { return []byte(u.text) }

func (u *saslUsers) names() (names []string, err error) {
	users, err := sasl.ParseUsers(strings.Split(u.text, "\n"))
	for _, user := range users {
		names = append(names, user.Name)
	}
	return names, err
}

func (u *saslUsers) set(name, password string) error {
	err := u.remove(name)
	u.text = strings.TrimSuffix(u.text, "\n") + "\n" + name + ":" + password + "\n"
	return err
}

func (u *saslUsers) remove(name string) error {
	u.text = strings.Join(slices.DeleteFunc(strings.SplitAfter(u.text, "\n"), func(line string) bool {
		user, _, _ := strings.Cut(line, ":")
		return strings.TrimSpace(user) == name
	}), "")
	return nil
}

// natsUsers holds the text of nats.users_file.
type natsUsers struct{ text string }

func newNATSUsers() *natsUsers {
	return &natsUsers{"# The users of NATS. 'grove manual access' shows how to limit their permissions.\n" + originalNote +
		"authorization {\n  users: [\n  ]\n}\n"}
}

var (
	natsListStart = regexp.MustCompile(`(?m)^[ \t]*users: \[[ \t]*\r?\n`)
	errNATSLayout = errors.New("its layout has changed, so edit it by hand, and run 'grove init renew'")
)

func (u *natsUsers) bytes() []byte { return []byte(u.text) }

func (u *natsUsers) names() (names []string, err error) {
	var options server.Options
	if err := options.ProcessConfigString(u.text); err != nil {
		return nil, errors.New(strings.Join(strings.Fields(err.Error()), " "))
	}
	for _, user := range options.Users {
		names = append(names, user.Username)
	}
	return names, nil
}

// entry matches the start of a user's line, up to the hash. Its group ends before the hash.
func (*natsUsers) entry(name string) string {
	return `(?m)^([ \t]*\{user: "` + regexp.QuoteMeta(name) + `", password: )"[^"]*"`
}

// set adds a user, or replaces only the hash, so that the permissions stay.
func (u *natsUsers) set(name, password string) error {
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost) // a random password needs no slow hash
	if err != nil {
		return err
	}
	names, err := u.names()
	if err != nil {
		return err
	}
	if at := regexp.MustCompile(u.entry(name)).FindStringSubmatchIndex(u.text); at != nil {
		u.text = fmt.Sprintf("%s%q%s", u.text[:at[3]], hash, u.text[at[1]:])
		return nil
	}
	at := natsListStart.FindStringIndex(u.text)
	if at == nil || slices.Contains(names, name) {
		return errNATSLayout
	}
	u.text = fmt.Sprintf("%s    {user: %q, password: %q}\n%s", u.text[:at[1]], name, hash, u.text[at[1]:])
	return nil
}

// remove deletes the user's line, and checks that exactly this user is gone.
func (u *natsUsers) remove(name string) error {
	before, err := u.names()
	if err != nil {
		return err
	}
	u.text = regexp.MustCompile(u.entry(name)+`.*\n`).ReplaceAllString(u.text, "")
	after, err := u.names()
	if err != nil || !slices.Equal(after, slices.DeleteFunc(before, func(n string) bool { return n == name })) {
		return errNATSLayout
	}
	return nil
}
