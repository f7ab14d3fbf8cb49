package plan

// SpeculativeLimit executes an ordered join with LIMIT. Fast reads only the first rows of the table that determines
// the order. If too few of them survive the join, Fallback runs the query over all rows.
type Attempt struct {
	Few, All Stage
	Limit    *Limit
}

// Width implements Stage.
func (s *Attempt) Width() int { return s.All.Width() }

func (*Attempt) stage() {}
