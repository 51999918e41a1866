package clusterdir

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/setup/authority"
)

var stages = []authority.Stage{authority.Trust, authority.Issue, authority.Drop}

func rotate(stage authority.Stage) func(*Folder) error {
	return func(f *Folder) error { return f.Rotate(stage) }
}

func copyOf(t *testing.T, opts Options) Options {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(opts.Dir)); err != nil {
		t.Fatal(err)
	}
	opts.Dir = dir
	return opts
}

// accepted counts the certificates in the directory shown that the CA files in the directory trusting accept and refuse.
func accepted(t *testing.T, trusting, shown Options) (yes, no int) {
	t.Helper()
	for authorities, certificates := range map[string]string{
		"members/*/ca.pem": "members/*/member.pem", "users/*/ca.pem": "members/*/member.pem", "members/*/clients-ca.pem": "users/*/client.pem",
	} {
		lists, _ := filepath.Glob(filepath.Join(trusting.Dir, authorities))
		files, _ := filepath.Glob(filepath.Join(shown.Dir, certificates))
		for _, list := range lists {
			for _, file := range files {
				if verifies(t, list, file, asClient(start)) {
					yes++
				} else {
					no++
				}
			}
		}
	}
	return yes, no
}

// checkCompatible fails unless the files of the directories work in every mixture.
func checkCompatible(t *testing.T, when string, all ...Options) {
	t.Helper()
	for _, trusting := range all {
		for _, shown := range all {
			if yes, no := accepted(t, trusting, shown); yes == 0 || no > 0 {
				t.Fatalf("%s: %d handshakes succeed, and %d fail", when, yes, no)
			}
		}
	}
}

func TestFilesOfNeighbouringStagesWorkTogether(t *testing.T) {
	opts := create(t, "a")
	first := copyOf(t, opts)
	before := first
	for _, stage := range stages {
		untouched := contents(t, opts.Dir)
		if _, err := Change(opts, rotate(stage.Next())); err == nil || !maps.Equal(contents(t, opts.Dir), untouched) {
			t.Fatalf("%s can be skipped: %v", stage, err)
		}
		change(t, opts, rotate(stage))
		after := copyOf(t, opts)
		change(t, opts, rotate(stage))
		change(t, opts, (*Folder).Renew)
		change(t, opts, func(f *Folder) error { return f.AddClient(string(stage)) })
		change(t, opts, func(f *Folder) error { _, err := f.AddMember(string(stage), Joining{}); return err })
		checkCompatible(t, string(stage), before, after, opts)
		before = copyOf(t, opts)
	}
	if yes, _ := accepted(t, opts, first); yes > 0 {
		t.Errorf("%d handshakes with old certificates still succeed", yes)
	}
	for name := range contents(t, opts.Dir) {
		if name == rotationFile || strings.HasSuffix(name, "-new.key") {
			t.Errorf("%s has stayed", name)
		}
	}
}

// interrupt returns a copy of the directory in which a stage has made only its first changes, and whether those are all.
func interrupt(t *testing.T, opts Options, stage authority.Stage, changes int) (_ Options, complete bool) {
	t.Helper()
	opts = copyOf(t, opts)
	f := &Folder{opts: opts, files: files{dir: opts.Dir}}
	for _, step := range []func(*Folder) error{(*Folder).read, rotate(stage), (*Folder).plan} {
		if err := step(f); err != nil {
			t.Fatal(err)
		}
	}
	complete = changes == len(f.files.pending)
	f.files.pending = f.files.pending[:changes]
	if _, err := f.files.write(); err != nil {
		t.Fatal(err)
	}
	return opts, complete
}

func TestStageIsInterruptedAfterEachFile(t *testing.T) {
	opts := create(t, "a")
	for i, stage := range stages {
		for changes, complete := 0, false; !complete; changes++ {
			var broken Options
			broken, complete = interrupt(t, opts, stage, changes)
			left := copyOf(t, broken)
			checkCompatible(t, "interrupted "+string(stage), opts, left)
			if hasty := copyOf(t, broken); stage != authority.Drop {
				if _, err := Change(hasty, rotate(stages[i+1])); err == nil {
					checkCompatible(t, "the stage after an interrupted "+string(stage), left, hasty)
				}
			}
			change(t, broken, rotate(stage))
			checkCompatible(t, "repeated "+string(stage), opts, left, broken)
		}
		change(t, opts, rotate(stage))
	}
}

func TestTheftDuringRotationEndsBothCAsOfTheGroup(t *testing.T) {
	opts := create(t, "a")
	var earlier []Options
	for _, stage := range stages[:2] {
		change(t, opts, rotate(stage))
		earlier = append(earlier, copyOf(t, opts))
	}
	change(t, opts, func(f *Folder) error { return errors.Join(f.NewClientAuthority(), f.Renew()) })
	for _, old := range earlier {
		if verifies(t, opts.Dir+"/members/n1/clients-ca.pem", old.Dir+"/users/admin/client.pem", asClient(start)) {
			t.Error("a stolen certificate still works")
		}
		if !verifies(t, opts.Dir+"/members/n1/ca.pem", old.Dir+"/members/n1/member.pem", asClient(start)) {
			t.Error("the rotation of the members' CA does not continue")
		}
	}
	before := copyOf(t, opts)
	change(t, opts, rotate(authority.Drop))
	checkCompatible(t, "drop", before, opts)
}
