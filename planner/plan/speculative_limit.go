package plan

// SpeculativeLimit executes an ordered join with LIMIT. Fast reads only the first rows of the table that determines
// the order. If too few of them survive the join, Fallback runs the query over all rows.
type SpeculativeLimit struct {
	Fast, Fallback Stage
	Limit          *Limit
}

// Width implements Stage.
func (s *SpeculativeLimit) Width() int { return s.Fallback.Width() }

func (*SpeculativeLimit) stage() {}
