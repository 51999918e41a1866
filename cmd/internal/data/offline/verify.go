package offline

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
)

// SeriesReport is what a folder of 'grove backup follow' holds.
type SeriesReport struct {
	Spans []Span `json:"spans"` // without a gap, ascending
	Bases int    `json:"bases"`
	Bytes int64  `json:"bytes"`

	Warnings []string `json:"warnings,omitempty"` // about archived files, and what a crash of the command can leave

	damage   error
	clusters []*Cluster
}

// Span is a time without a gap: each of its moments can be restored.
type Span struct {
	From     time.Time `json:"from"`
	FromZxid int64     `json:"from_zxid"`
	To       time.Time `json:"to"` // of the last entry of the log
	Changes  int       `json:"changes"`
	Cluster  string    `json:"cluster,omitempty"` // only if the folder holds several

	last ChangesHead
}

// IsSeries reports whether the source is a folder that 'grove backup follow' writes.
func (s Source) IsSeries() bool {
	if !s.IsFolder() {
		return false
	}
	bases, changes, err := Series(s.Store, s.Name)
	return isUnreadable(err) || err == nil && len(bases)+len(changes) > 0 // the next reader reports the failure
}

// InspectSeries reads all of such a folder, and finds all damage in it. [SeriesReport.Whole] returns the damage. A missing
// key is an error.
func (s Source) InspectSeries() (report SeriesReport, err error) {
	dir := s.Name
	bases, changes, err := Series(s.Store, dir)
	if err != nil {
		return report, err
	}
	if len(bases) == 0 {
		return report, errNoBase(dir)
	}
	report.Bases = len(bases)
	report.clusters, err = SeriesClusters(s.Store, dir)
	if err != nil {
		return report, err
	}
	numbers := slices.Compact(slices.Sorted(slices.Values(slices.Concat(bases, changes))))
	for i, number := range numbers {
		spans := len(report.Spans)
		if slices.Contains(bases, number) {
			err := report.addBase(s.base(number))
			if errors.Is(err, storage.ErrArchived) && i < len(numbers)-1 {
				report.Warnings = append(report.Warnings, err.Error())
				continue
			}
			if isUnreadable(err) {
				return report, err
			}
			report.damage = errors.Join(report.damage, err)
		}
		name, newest := ChangesName(dir, number), i == len(numbers)-1
		switch err := report.addChanges(s.Store, name, s.Keys); {
		case !newest && errors.Is(err, storage.ErrArchived):
			report.Warnings = append(report.Warnings, err.Error())
		case isUnreadable(err):
			return report, err
		case newest && errors.Is(err, errIncomplete):
			report.Warnings = append(report.Warnings, err.Error())
		case errors.Is(err, errMissing) && !slices.Contains(bases, number):
			report.Warnings = append(report.Warnings, err.Error()+", and it has no base")
		case newest && errors.Is(err, os.ErrNotExist) && spans > 0 && len(report.Spans) > spans:
			// The changes before the base have not come as far yet.
		case isTorn(err), errors.Is(err, errMissing), errors.Is(err, os.ErrNotExist):
			report.damage = errors.Join(report.damage, fmt.Errorf("%w: %w", errLost, err))
		default:
			report.damage = errors.Join(report.damage, err)
		}
	}
	return report, nil
}

// Whole returns an error that names all damaged and missing files. The spans can be restored in spite of them.
func (r SeriesReport) Whole() error { return r.damage }

// addSize adds the size of a file that has just been opened, and closes the file.
func (r *SeriesReport) addSize(content *io.SectionReader, closer io.Closer, err error) {
	if err == nil { // otherwise the next reader reports the failure
		r.Bytes += content.Size()
		_ = closer.Close()
	}
}

// addBase begins a span, unless the last one continues to this base.
func (r *SeriesReport) addBase(from Source) error {
	r.addSize(from.content())
	base, err := from.Inspect()
	if err != nil {
		return err
	}
	if len(r.Spans) == 0 || r.Spans[len(r.Spans)-1].last != base.Position() {
		r.Spans = append(r.Spans, Span{From: base.Time, FromZxid: base.Zxid, To: base.Time, Cluster: r.clusterOf(from.Name), last: base.Position()})
	}
	return nil
}

// clusterOf returns the name of a base's cluster, or "" if the folder holds only one.
func (r *SeriesReport) clusterOf(base string) string {
	i := slices.IndexFunc(r.clusters, func(c *Cluster) bool { return c.Has(base) })
	if i < 0 || len(r.clusters) == 1 {
		return ""
	}
	return r.clusters[i].Name
}

// addChanges adds the changes in a file to the last span, if they continue it. Otherwise they are of no use.
func (r *SeriesReport) addChanges(store storage.Store, name string, keys backupkey.Keys) error {
	r.addSize(store.OpenGrowing(name))
	span := new(Span)
	if len(r.Spans) > 0 {
		span = &r.Spans[len(r.Spans)-1]
	}
	for s, err := range follow(store, name, span.last, keys) {
		if err != nil {
			return err
		}
		records, err := check(s)
		if err != nil {
			return fmt.Errorf("%s: %w: %w", name, errFile, err)
		}
		span.last.Index, span.last.Term = s.Index, s.Term
		if e, err := s.Entry(); err == nil && e.Time > 0 {
			span.To = time.UnixMilli(max(e.Time, span.To.UnixMilli())).UTC()
			span.Changes += records - countSyncs(e.Records)
		}
	}
	return nil
}

// Print writes a report for people.
func (r SeriesReport) Print(w io.Writer, dir string) error {
	state := "is not damaged"
	if r.damage != nil {
		state = "is damaged"
	}
	noun := "bases"
	if r.Bases == 1 {
		noun = "base"
	}
	_, err := fmt.Fprintf(w, "%s %s: %d %s, %d bytes\n", storage.Clean(dir), state, r.Bases, noun, r.Bytes)
	for _, s := range r.Spans {
		if err == nil && s.Cluster != "" {
			_, err = fmt.Fprintf(w, "cluster %s:\n", s.Cluster)
		}
		if err == nil {
			_, err = fmt.Fprintf(w, "any moment from %s, to %s: %d changes\n", describe(s.From, s.FromZxid), s.To.Format(timeLayout), s.Changes)
		}
	}
	return err
}
