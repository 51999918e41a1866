package plugins

import (
	"context"
	"errors"
	"io"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin"
)

// A plugin reaches each method of the host, and needs a grant for it. These methods are the exceptions.
var (
	// notForPlugins are only for the frontends that get the core itself.
	notForPlugins = []string{"Sessions", "EndSessionAs", "Clients", "MemberStates", "FeatureLevels"}
	// withoutGrant show nothing that a plugin must not see. A session checks the grant for each operation.
	withoutGrant = []string{"Open", "Status", "Admit", "LogIn", "AwaitRights", "Sync", "AwaitOutage", "Measure"}
)

// TestCapabilities follows each method of sdk.Host from the core to a plugin, and names the first place that lacks it.
func TestCapabilities(t *testing.T) {
	var methods []string
	for method := range reflect.TypeFor[sdk.Host]().Methods() {
		methods = append(methods, method.Name)
	}
	for _, name := range slices.Concat(notForPlugins, withoutGrant) {
		if !slices.Contains(methods, name) {
			t.Errorf("plugins/capabilities_test.go: %s is no method of sdk.Host", name)
		}
	}
	if field, _ := reflect.TypeFor[limited]().FieldByName("Host"); field.Anonymous {
		t.Fatal("plugins/limit.go: limited must not embed sdk.Host, or a new method needs no grant")
	}
	for _, name := range methods {
		t.Run(name, func(t *testing.T) {
			withTeam(t, func(t *testing.T, r *team) {
				c := capability{t, name, r.node}
				c.checkCore()
				c.checkGrants()
				c.checkProtocol()
			})
		})
	}
}

// capability is one method of the host.
type capability struct {
	*testing.T
	name string
	node *core.Node
}

func (c capability) checkCore() {
	if _, err := c.call(c.node); errors.Is(err, errNoAnswer) {
		c.Fatalf("plugins/capabilities_test.go: call needs arguments with which %s returns", c.name)
	}
}

func (c capability) checkGrants() {
	all := grant(c.T, append([]string{"feed", "read", "write", "as:keys"}, plainGrants...)...)
	if slices.Contains(notForPlugins, c.name) {
		if empty, err := c.call(Limit(c.node, all)); !empty && !errors.Is(err, sdk.CodeUnimplemented) {
			c.Fatalf("plugins/capabilities_test.go: %s is in notForPlugins, but limited has it", c.name)
		}
		return
	}
	_, err := c.call(Limit(c.node, Grant{}))
	if errors.Is(err, sdk.CodeUnimplemented) {
		c.Fatalf("plugins/maintainer.go: limited needs the method %s, unless it is in notForPlugins in plugins/capabilities_test.go", c.name)
	}
	if errors.Is(err, sdk.CodeNoAuth) == slices.Contains(withoutGrant, c.name) {
		c.Fatalf("plugins/maintainer.go: %s must refuse a plugin without a grant, unless it is in withoutGrant in "+
			"plugins/capabilities_test.go; got %v", c.name, err)
	}
	c.needAnswer(Limit(c.node, all), "plugins/grant.go: plainGrants needs the word for which limited asks")
}

func (c capability) checkProtocol() {
	if slices.Contains(notForPlugins, c.name) {
		return
	}
	requests, toServer := io.Pipe()
	replies, toPlugin := io.Pipe()
	var serving sync.WaitGroup
	serving.Go(func() { _ = plugin.ServeHost(c.Context(), requests, toPlugin, c.node) }) // a call shows its error
	defer serving.Wait()
	defer toPlugin.Close()
	defer toServer.Close()
	remote := plugin.ConnectHost(replies, toServer)
	c.needAnswer(remote, "sdk/plugin/maintainer.go: remote needs the method, and answerMaintain a case for its request")
}

// needAnswer fails if a call does not reach the core through a host.
func (c capability) needAnswer(host sdk.Host, advice string) {
	coreEmpty, coreErr := c.call(c.node)
	empty, err := c.call(host)
	if (err == nil) != (coreErr == nil) || err != nil && !strings.Contains(err.Error(), coreErr.Error()) {
		c.Fatalf("%s: %s gives the error %v, and the core %v", advice, c.name, err, coreErr)
	}
	if err == nil && empty && !coreEmpty {
		c.Fatalf("%s: %s loses the result of the core", advice, c.name)
	}
}

var errNoAnswer = errors.New("no answer within a minute")

// call calls the method with "/team" for each text, and otherwise with empty values. It closes what the method has opened,
// and reports whether all results are zero.
func (c capability) call(host sdk.Host) (empty bool, err error) {
	ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
	defer cancel()
	method := reflect.ValueOf(host).MethodByName(c.name)
	var arguments []reflect.Value
	for parameter := range method.Type().Ins() {
		argument := reflect.New(parameter).Elem()
		switch {
		case parameter == reflect.TypeFor[context.Context]():
			argument.Set(reflect.ValueOf(ctx))
		case parameter.Kind() == reflect.String:
			argument.SetString("/team")
		case parameter.Kind() == reflect.Pointer:
			argument.Set(reflect.New(parameter.Elem()))
		}
		arguments = append(arguments, argument)
	}
	empty = true
	for _, result := range method.Call(arguments) {
		switch value := result.Interface().(type) {
		case error:
			err = value
		case io.Closer:
			_ = value.Close() // nothing was read
		case sdk.Client:
			value.Close()
		}
		empty = empty && result.IsZero()
	}
	if ctx.Err() != nil {
		err = errNoAnswer
	}
	return empty, err
}
