package plan

// Colocated executes a query over colocated tables. Joined pushes the join down, so that each partition joins its
// own rows. Separate is the same query with each table read separately. It is used in transactions, which track
// their reads by table, and while a placement group is moving between partitions.
type Colocated struct {
	Joined, Separate Stage
}

// Width implements Stage.
func (s *Colocated) Width() int { return s.Joined.Width() }

func (*Colocated) stage() {}
