package rowlocks

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
)

const (
	// maxExportBytes limits the locks that Export lists individually. Each one counts as its keys plus exportOverhead.
	maxExportBytes = 8 << 20
	exportOverhead = 16
)

// Export returns the locks of all transactions as requests for Begin of a successor's table, where each transaction
// keeps its lock grant. It returns nil unless the table belongs to the given term. If a transaction has too many locks
// to list, it gets locks on the whole affected tables in the strongest mode. A request without objects and key ranges
// names a partition to which a split has copied the locks.
//
// The caller must ensure that no transaction can rely on a lock that this table grants later for the successor's rows.
func (t *Table) Export(term uint64) (list []*Request) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.term != term {
		return nil
	}
	capacity := inject.Shrink(inject.LockCounts, maxExportBytes, 256)
	for _, o := range t.owners {
		if !o.holds() {
			continue
		}
		first := len(list)
		if bytes := o.exportBytes(); bytes <= capacity {
			list = append(list, t.requestsOf(o)...)
			capacity -= bytes
		} else {
			list = append(list, &Request{Mode: command.ForUpdate, Spans: o.tableSpans(), Partition: o.asked[0]})
		}
		for _, p := range o.copiedTo {
			list = append(list, &Request{Mode: command.ForKeyShare, Partition: p})
		}
		for _, r := range list[first:] {
			r.Owner, r.Grant = o.id, t.grantOf(o)
		}
	}
	return list
}

func (o *lockOwner) exportBytes() (bytes int) {
	for _, id := range o.objects {
		bytes += len(id) + exportOverhead
	}
	for _, r := range o.ranges {
		for _, s := range r.Spans {
			bytes += len(s.Start) + len(s.End) + exportOverhead
		}
	}
	return bytes
}

// requestsOf returns the locks of o, with one request for each mode and partition, and one for each escalated range.
func (t *Table) requestsOf(o *lockOwner) (list []*Request) {
	of := func(mode command.RowLockMode, in object.PartitionID) *Request {
		i := slices.IndexFunc(list, func(r *Request) bool { return r.Mode == mode && r.Partition == in })
		if i < 0 {
			i, list = len(list), append(list, &Request{Mode: mode, Partition: in})
		}
		return list[i]
	}
	for _, id := range o.objects {
		l := t.object(id)
		h := l.holds[l.indexOf(o)]
		r := of(h.mode, h.in)
		r.IDs = append(r.IDs, id)
	}
	var escalated []*Request
	for _, held := range o.ranges {
		if held.Escalates() {
			escalated = append(escalated, &Request{Mode: held.Mode, Partition: held.Partition, IDs: held.IDs, Spans: held.Spans})
			continue
		}
		r := of(held.Mode, held.Partition)
		r.Spans = append(r.Spans, held.Spans...)
	}
	return append(list, escalated...)
}
