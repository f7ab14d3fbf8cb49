package plan

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/copydata"
)

// Copy is what COPY reads or writes.
type Copy struct {
	From    bool // the client sends rows
	Table   string
	OID     object.OID // of the table; 0 for a query
	Options copydata.Options
	Columns []copydata.Column
	Targets []*catalog.Column // of COPY FROM: those of the table
}

// CopyInput is the rows that the client of COPY sends.
type CopyInput struct {
	Columns int
}

// Width implements Stage.
func (s *CopyInput) Width() int { return s.Columns }
func (*CopyInput) stage()       {}
