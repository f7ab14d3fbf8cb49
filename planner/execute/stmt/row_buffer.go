package stmt

import (
	"context"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/operator"
)

// RowBuffer stores rows, and spills those beyond work_mem to disk. Add all rows before reading the first one. It
// implements routine.Rows, and must be closed.
type RowBuffer struct {
	*operator.Buffer
	env  expr.Env
	held memory.Reservation
	run  operator.Runtime
}

// NewRowBuffer returns an empty buffer that is charged to the session of the settings.
func NewRowBuffer(ctx context.Context, settings *Settings) *RowBuffer {
	b := &RowBuffer{held: memory.Reservation{Account: settings.Memory}}
	b.env.Interrupt = ctx
	b.run = operator.Runtime{Env: &b.env, Held: &b.held, WorkMem: settings.WorkMemBytes(), Disk: settings.Disk}
	b.Buffer = b.run.NewBuffer()
	return b
}

// Close releases the rows. It is idempotent.
func (b *RowBuffer) Close() {
	b.Buffer.Close()
	b.run.Close()
	b.held.Release()
}
