package constraint

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
)

// Step connects a write that an Enforcer has requested from its Writer to that Enforcer.
type Step struct {
	parent   *Enforcer
	written  func(context.Context, pending) error // receives the changes that affect foreign keys
	cascades bool                                 // the write is the action CASCADE

	// Declarer is the table on which a user has declared the foreign key. The write is to that table or to one of its subtables.
	Declarer *catalog.Table
	// GathersOrphans makes Writer.Regroup move rows whose parents do not exist into the default placement group.
	GathersOrphans bool
}

// RunStep calls write, which executes a Step in the internal statement of ce. It takes the place of Finish.
func (ce *Enforcer) RunStep(ctx context.Context, s *Step, write func() error) error {
	ce.step = s
	if err := write(); err != nil {
		return err
	}
	return ce.createBlockedEntries(ctx)
}
