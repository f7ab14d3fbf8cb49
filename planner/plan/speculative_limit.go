package plan

// SpeculativeLimit executes an ordered join with LIMIT. It first runs the Fast plan, which reads only the first rows
// of the table that determines the order. If too few of those rows survive the join, it runs the Fallback plan,
// which reads all rows.
type SpeculativeLimit struct {
	Fast, Fallback Stage
	Limit          *Limit
}

// Width implements Stage.
func (s *SpeculativeLimit) Width() int { return s.Fallback.Width() }

func (*SpeculativeLimit) stage() {}
