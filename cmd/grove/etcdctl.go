package main

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// etcdctlAdvice maps the commands and flags of etcdctl that Grove does not have to what the user should type.
var etcdctlAdvice = map[string]string{
	"alarm":                  "'grove doctor' lists what is wrong",
	"auth":                   "'grove init' creates a cluster that requires logins",
	"check":                  "'grove bench' measures throughput and latency",
	"compaction":             etcdPortAdvice,
	"defrag":                 "Grove needs no defragmentation",
	"del":                    deleteAdvice,
	"endpoint":               "'grove status' prints the health of all members",
	"lease":                  "'grove create --help' describes nodes that expire; " + etcdPortAdvice,
	"member update":          "'grove manual cluster-reference' says how to move a member to another address",
	"mkdir":                  "'grove create -p PATH' creates a node with its parents",
	"move-leader":            "'grove member move-leader NAME' transfers the leadership",
	"rm":                     deleteAdvice,
	"role delete":            "type 'grove role remove'",
	"role get":               "type 'grove role show'",
	"role grant-permission":  "type 'grove role grant'",
	"role revoke-permission": "type 'grove role revoke'",
	"snapshot save":          "'grove backup save FILE' saves a backup",
	"snapshot status":        "'grove backup verify FILE' prints what is in a backup",
	"txn":                    "'grove multi' applies several operations in one transaction",
	"user delete":            "type 'grove user remove'",
	"user get":               "type 'grove user show'",
	"user grant-role":        "type 'grove user grant'",
	"user passwd":            "type 'grove user password'",
	"user revoke-role":       "type 'grove user revoke'",

	"--cacert":        "type --tls-ca",
	"--cert":          "type --tls-cert",
	"--endpoints":     "type --server, with the port for ZooKeeper's protocol",
	"--key":           "type --tls-key",
	"--write-out":     "--json prints JSON",
	"delete --prefix": deleteAdvice,
	"get --keys-only": "'grove ls -R PATH' lists a subtree",
	"get --prefix":    "'grove export PATH' prints a subtree",
	"watch --prefix":  "--recursive watches a subtree",
}

const (
	deleteAdvice   = "'grove delete PATH' deletes a node, and with --recursive a subtree"
	etcdPortAdvice = "etcdctl itself works with Grove, see 'grove manual etcd'"
)

// unknownCommand matches an error of cobra, which has no type.
var unknownCommand = regexp.MustCompile(`^unknown command "([^"]+)" for "[^"]+"`)

// adviseEtcdUser extends the error of a command line that etcdctl would have understood.
func adviseEtcdUser(cmd *cobra.Command, err error) error {
	path := strings.Fields(cmd.CommandPath())[1:]
	lookUp := func(last string) string { return etcdctlAdvice[strings.Join(append(path, last), " ")] }
	if match := unknownCommand.FindStringSubmatch(err.Error()); match != nil && lookUp(match[1]) != "" {
		return fmt.Errorf("%s; %s", match[0], lookUp(match[1])) // without cobra's guesses
	}
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		flag := "--" + unknown.GetSpecifiedName()
		if advice := cmp.Or(lookUp(flag), etcdctlAdvice[flag]); advice != "" {
			return fmt.Errorf("%w; %s", err, advice)
		}
	}
	return err
}
