package plan

// Colocated holds two alternative plans for a query over colocated tables. The Joined plan pushes the join down, so
// that each partition joins its own rows. The Separate plan reads each table separately. Separate is used in
// transactions, which track their reads by table, and while a placement group is moving between partitions.
type Colocated struct {
	Joined, Separate Stage
	// Batched, if not nil, is the first scan of a Separate plan that reads the rows of many outer rows at once. Separate is also
	// used while the batch of that scan is in use, because Joined needs a request for each outer row.
	Batched *Scan
}

// Width implements Stage.
func (s *Colocated) Width() int { return s.Joined.Width() }

func (*Colocated) stage() {}
