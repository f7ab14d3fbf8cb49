package counters

import "github.com/ssmr/ssmr/internal/object"

// Request asks a node for its counters, or resets them.
type Request struct {
	// Database selects the tables and indexes of a database. 0 selects the databases themselves.
	Database object.OID `json:"database,omitempty"`
	// ResetAt, if not 0, is the time of a reset of Database and its contents. If Only is not 0, just that table or index is reset.
	ResetAt int64      `json:"reset_at,omitempty"`
	Only    object.OID `json:"only,omitempty"`
}

// Report holds one node's counters of an object.
type Report struct {
	OID    object.OID `json:"oid"`
	Values Values     `json:"values"`
}

// Handle executes a request on the root s. A reset returns no reports.
func (s *Set) Handle(req Request) (reports []Report) {
	if req.Database != 0 {
		s = s.Child(req.Database)
	}
	if req.ResetAt != 0 {
		s.reset(req.Only)
		s.SetTime(LastReset, req.ResetAt)
		return nil
	}
	s.walk(func(id object.OID, child *Set) bool {
		reports = append(reports, Report{id, child.load()})
		return req.Database != 0
	})
	return reports
}

func (s *Set) reset(only object.OID) {
	visit := func(id object.OID, set *Set) bool {
		if only == 0 || only == id {
			for k := range set.values {
				set.values[k].Store(0)
			}
		}
		return true
	}
	visit(0, s)
	s.walk(visit)
}

// Totals holds the counters of all nodes, by object.
type Totals map[object.OID]Values

// Sum adds the counts in the reports of several nodes, and keeps the latest of their times.
func Sum(reports []Report) Totals {
	totals := make(Totals)
	for _, r := range reports {
		sum := totals[r.OID]
		for k, v := range r.Values {
			if Kind(k).isTime() {
				sum[k] = max(sum[k], v)
			} else {
				sum[k] += v
			}
		}
		totals[r.OID] = sum
	}
	return totals
}
