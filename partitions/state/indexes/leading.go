package indexes

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/partitions/state/objects"
)

// VisitLeading passes the first entries of a span and their objects to visit, until visit returns false. The key of an
// entry can be used as a bound of a span. VisitLeading stops at an entry whose key cannot, because it is unknown or may
// be truncated, and when a scan of the table would have been cheaper.
func (f *Scanner) VisitLeading(s command.Span, reverse bool, visit func(key, id object.ID, r objects.Record) (bool, error)) error {
	table := s.Start.Table()
	if s.End = min(s.End, f.unknownKeySpan().Start); s.Start >= s.End {
		return nil
	}
	return f.scanEntries(s, reverse, func(e indexEntry, id object.ID) (bool, error) {
		if f.objectsLeft--; f.objectsLeft < 0 || len(e.keys)+len(id) >= index.MaxBytes {
			return false, nil
		}
		r, found, err := f.state.Object(id)
		if !found || err != nil {
			return false, err
		}
		return visit(object.NewID(table, e.keys)+object.ID(id.Key()), id, r)
	})
}
