package plan

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/session/copydata"
)

// Copy describes the table, columns and format of a COPY statement.
type Copy struct {
	From    bool // COPY FROM: the client sends rows
	Table   string
	OID     object.OID // the table's OID, or 0 for a query
	Options copydata.Options
	Columns []copydata.Column
	Targets []*catalog.Column // the table columns that COPY FROM fills
}

// CopyInput is the stage that produces the rows that the client sends for COPY FROM.
type CopyInput struct {
	Columns int
}

// Width implements Stage.
func (s *CopyInput) Width() int { return s.Columns }
func (*CopyInput) stage()       {}
