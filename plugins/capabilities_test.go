package plugins

import (
	"context"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin"
)

// A plugin reaches each capability of the host, and needs a grant for it. These methods are the exceptions.
var (
	// notForPlugins are only for the frontends that get the core itself.
	notForPlugins = []string{"Sessions", "EndSession", "EndSessionAs", "Clients", "MemberStates", "FeatureLevels"}
	// withoutGrant show nothing that a plugin must not see.
	withoutGrant = []string{"Admit", "LogIn", "AwaitRights", "Sync", "AwaitOutage", "Measure"}
)

// TestCapabilities follows each capability from the core to a plugin, and names the first place that lacks it.
func TestCapabilities(t *testing.T) {
	methods := capabilities(t)
	for _, name := range slices.Concat(notForPlugins, withoutGrant) {
		if !slices.Contains(methods, name) {
			t.Errorf("plugins/capabilities_test.go: %s is no method of a capability in sdk", name)
		}
	}
	if _, wraps := Limit(nil, Grant{}).(sdk.HostWrapper); wraps {
		t.Fatal("plugins/limit.go: limited must not embed sdk.CompleteHost or be an sdk.HostWrapper, or a new capability needs no grant")
	}
	for _, name := range methods {
		t.Run(name, func(t *testing.T) {
			withTeam(t, func(t *testing.T, r *team) {
				c := capability{t, name, r.node}
				c.checkCore()
				c.checkCompleteHost()
				c.checkGrants()
				c.checkProtocol()
			})
		})
	}
}

// capabilities returns the methods of those interfaces in sdk whose comment calls them a Host, or that the core implements.
func capabilities(t *testing.T) (methods []string) {
	files, err := filepath.Glob("../sdk/*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range slices.DeleteFunc(files, func(path string) bool { return strings.HasSuffix(path, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		for _, declaration := range file.Decls {
			if group, ok := declaration.(*ast.GenDecl); ok && group.Tok == token.TYPE {
				for _, spec := range group.Specs {
					methods = append(methods, capabilityMethods(spec.(*ast.TypeSpec), group.Doc.Text())...)
				}
			}
		}
	}
	return methods
}

var describesHost = regexp.MustCompile(`^\w+ is a Host\b`)

// capabilityMethods returns the methods of a type, or nil if it is no capability.
func capabilityMethods(spec *ast.TypeSpec, comment string) (names []string) {
	methods, ok := spec.Type.(*ast.InterfaceType)
	if !ok || spec.Name.Name == "Host" || spec.Name.Name == "HostWrapper" {
		return nil
	}
	ofCore := true
	for _, field := range methods.Methods.List {
		for _, name := range field.Names {
			names = append(names, name.Name)
			ofCore = ofCore && has(new(core.Node), name.Name)
		}
	}
	if !ofCore && !describesHost.MatchString(comment) {
		return nil
	}
	return names
}

func has(host sdk.Host, method string) bool {
	_, ok := reflect.TypeOf(host).MethodByName(method)
	return ok
}

// capability is one method of an optional interface of the host.
type capability struct {
	*testing.T
	name string
	node *core.Node
}

// wrapper leaves every capability to the host behind it.
type wrapper struct{ sdk.Host }

func (w wrapper) WrappedHost() sdk.Host { return w.Host }

func (c capability) checkCore() {
	if !has(c.node, c.name) {
		c.Fatalf("core: Node needs the method %s", c.name)
	}
	if _, err := c.call(c.node); errors.Is(err, errNoAnswer) {
		c.Fatalf("plugins/capabilities_test.go: call needs arguments with which %s returns", c.name)
	}
}

func (c capability) checkCompleteHost() {
	c.needMethod(sdk.Complete(c.node), "sdk/complete.go: CompleteHost")
	c.needAnswer(sdk.Complete(wrapper{c.node}), "sdk/complete.go: the method must find the host with Capability, and call it")
	_, err := c.call(sdk.Complete(struct{ sdk.Host }{c.node}))
	withFallback := []string{"Admit", "LogIn", "Clients", "MemberStates", "FeatureLevels"}
	if !errors.Is(err, sdk.CodeUnimplemented) && !slices.Contains(withFallback, c.name) {
		c.Fatalf("sdk/complete.go: %s must return the error of cannot for a host that lacks it; got %v", c.name, err)
	}
}

func (c capability) checkGrants() {
	ungranted := Limit(c.node, Grant{})
	if slices.Contains(notForPlugins, c.name) {
		if has(ungranted, c.name) {
			c.Fatalf("plugins/capabilities_test.go: %s is in notForPlugins, but limited has it", c.name)
		}
		return
	}
	c.needMethod(ungranted, "plugins/maintainer.go (or notForPlugins in plugins/capabilities_test.go): limited")
	_, err := c.call(ungranted)
	if errors.Is(err, sdk.CodeNoAuth) == slices.Contains(withoutGrant, c.name) {
		c.Fatalf("plugins/maintainer.go: %s must refuse a plugin without a grant, unless it is in withoutGrant in "+
			"plugins/capabilities_test.go; got %v", c.name, err)
	}
	all := grant(c.T, append([]string{"feed", "read", "write", "as:keys"}, plainGrants...)...)
	c.needAnswer(Limit(wrapper{c.node}, all), "plugins/grant.go: plainGrants needs the word for which limited asks, and limited must call sdk.Complete")
}

func (c capability) checkProtocol() {
	if slices.Contains(notForPlugins, c.name) || c.name == "KeyEventPage" { // a plugin's process reads whole revisions
		return
	}
	requests, toServer := io.Pipe()
	replies, toPlugin := io.Pipe()
	var serving sync.WaitGroup
	serving.Go(func() { _ = plugin.ServeHost(c.Context(), requests, toPlugin, wrapper{c.node}) }) // a call shows its error
	defer serving.Wait()
	defer toPlugin.Close()
	defer toServer.Close()
	remote := plugin.ConnectHost(replies, toServer)
	c.needMethod(remote, "sdk/plugin/maintainer.go: remote")
	c.needAnswer(remote, "sdk/plugin/maintainer.go: answerMaintain needs a case for the request")
}

// needMethod fails unless a host has the method, with the signature that it has in the core.
func (c capability) needMethod(host sdk.Host, place string) {
	want := reflect.ValueOf(c.node).MethodByName(c.name).Type()
	if !has(host, c.name) || reflect.ValueOf(host).MethodByName(c.name).Type() != want {
		c.Fatalf("%s needs the method %s%s", place, c.name, strings.TrimPrefix(want.String(), "func"))
	}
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
