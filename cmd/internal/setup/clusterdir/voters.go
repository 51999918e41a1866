package clusterdir

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// Each machine restores a backup alone, and all must name the same voters. So every member's directory has the same file
// with the list. The file keeps the earlier lists, from which a restore sees whether a backup is newer than the file.
const (
	votersFile   = "voters"
	votersHeader = "# 'grove init' writes this file for 'grove backup restore'. The last line has the voters, and the others have earlier voters.\n"
	sincePrefix  = "# The lists begin at " // in a folder that is older than the file
)

// VoterLists returns the lists of voters that the cluster of a member's configuration has had, with the current list last.
// It returns nil unless the configuration is in the folder of 'grove init', or has votersFile beside it. The voters before
// since are unknown.
func VoterLists(configName string) (lists [][]config.Member, since time.Time, err error) {
	if configName, err = filepath.Abs(configName); err != nil {
		return nil, since, err
	}
	dir := filepath.Dir(configName)
	f := &Folder{opts: Options{Now: time.Now()}, files: files{dir: filepath.Join(dir, "..", "..")}}
	if filepath.Dir(dir) != f.files.path(membersDir) || !f.files.exists(rosterFile) {
		return readVotersFile(filepath.Join(dir, votersFile))
	}
	if f.members, err = readRoster(f.files.path(rosterFile)); err == nil {
		err = f.readVoters()
	}
	return f.voterLists, f.votersSince, err
}

// ReadVoterLists reads a file with a list of voters on each line. It returns nil if the file is missing.
func ReadVoterLists(file string) (lists [][]config.Member, err error) {
	lists, _, err = readVotersFile(file)
	return lists, err
}

func readVotersFile(file string) (lists [][]config.Member, since time.Time, err error) {
	text, err := textfile.Read(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, since, nil
	}
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if at, found := strings.CutPrefix(line, sincePrefix); found {
			since, _ = time.Parse(time.RFC3339Nano, at) // without the time, a restore only refuses more
		} else if line != "" && line[0] != '#' {
			list, err := config.ParseMembers(line)
			if err != nil {
				return nil, since, fmt.Errorf("%s is damaged, so replace it with the copy of another member: %w", file, err)
			}
			lists = append(lists, list)
		}
	}
	return lists, since, err
}

// readVoters reads the lists. In a folder without votersFile, only the members' settings have earlier voters.
func (f *Folder) readVoters() (err error) {
	if f.voterLists, f.votersSince, err = readVotersFile(f.files.path(path.Join(authorityDir, votersFile))); err != nil {
		return err
	}
	if f.voterLists == nil {
		f.votersSince = f.opts.Now
		for _, m := range f.members {
			if c, err := f.readConfig(m); err == nil && !c.isObserver() {
				list, _ := config.ParseMembers(c.Values["cluster.members"]) // the server reports an error
				f.addVoterList(list)
			}
		}
	}
	f.noteVoters()
	return nil
}

// noteVoters makes the current voters the last list.
func (f *Folder) noteVoters() {
	var list []config.Member
	voters := f.Voters()
	for _, m := range f.members {
		if slices.Contains(voters, m.ID) && !f.isAbsentObserver(m) {
			list = append(list, config.Member{ID: m.ID, Addr: m.peerAddress()})
		}
	}
	f.addVoterList(list)
}

// isAbsentObserver reports whether the configuration of a member is missing, and the last list lacks that member.
func (f *Folder) isAbsentObserver(m Member) bool {
	return !f.files.exists(ConfigPath(m.ID)) && f.files.exists(path.Join(authorityDir, votersFile)) && len(f.voterLists) > 0 &&
		!slices.ContainsFunc(f.voterLists[len(f.voterLists)-1], func(voter config.Member) bool { return voter.ID == m.ID })
}

func (f *Folder) addVoterList(list []config.Member) {
	if len(list) > 0 {
		f.voterLists = append(slices.DeleteFunc(f.voterLists, func(old []config.Member) bool { return slices.Equal(old, list) }), list)
	}
}

func (f *Folder) putVoters() {
	f.noteVoters()
	text := []byte(votersHeader)
	if !f.votersSince.IsZero() {
		text = fmt.Appendln(text, sincePrefix+f.votersSince.UTC().Format(time.RFC3339Nano))
	}
	for _, list := range f.voterLists {
		for _, m := range list {
			text = fmt.Appendf(text, "%s=%s,", m.ID, m.Addr)
		}
		text[len(text)-1] = '\n'
	}
	f.files.put(path.Join(authorityDir, votersFile), text, publicMode)
	for _, m := range f.members {
		f.files.put(memberPath(m.ID, votersFile), text, publicMode)
	}
}
