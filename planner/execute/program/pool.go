package program

import (
	"sync"
	"sync/atomic"

	"github.com/ssmr/ssmr/planner/plans/plan"
)

// maxDeclines bounds the backoff of a plan, which is then tried once in 2^(maxDeclines-1) executions.
const maxDeclines = 9

// Pool holds the idle programs of one plan, and remembers how often they decline. It is safe for concurrent use.
type Pool struct {
	query *plan.Query
	idle  sync.Pool

	declines atomic.Int32 // the number of executions in a row that have declined
	skips    atomic.Int32 // the number of executions that will not try a program
}

// PoolOf returns the pool of a plan, or nil if the plan does not run as a program.
func PoolOf(p *plan.Plan) *Pool {
	query, ok := p.Root.(*plan.Query)
	if !ok {
		return nil
	}
	pool, known := query.Programs.Load().(*Pool)
	if !known {
		if onlyReads(p, query) && p.SingleKeyScan() == nil { // a read of one key needs no snapshot
			pool = &Pool{query: query}
		}
		query.Programs.Store(pool)
	}
	return pool
}

// onlyReads reports whether a query reads tables, and can be repeated without anybody noticing.
func onlyReads(p *plan.Plan, query *plan.Query) bool {
	hasEffects := p.CallsVolatile || p.Routines.Any() || p.HasModifyingCTE() || p.LocksRows || p.LockOf(query.Stage) != nil
	return !hasEffects && !p.ReadsXmin && p.Copy == nil && query.Positions == nil && !p.ReadsCatalog() && len(p.Scans(query.Stage)) > 0
}

// ShouldTry reports whether the next execution should use a program. pool may be nil.
func (pool *Pool) ShouldTry() bool {
	return pool != nil && (pool.skips.Load() <= 0 || pool.skips.Add(-1) < 0)
}

// record notes the outcome of an execution. A single decline causes no backoff, so that a large tenant does not slow the others.
func (pool *Pool) record(declined bool) {
	switch n := pool.declines.Load(); {
	case declined:
		pool.declines.Store(min(n+1, maxDeclines-1))
		pool.skips.Store(1<<n - 1)
	case n > 0:
		pool.declines.Store(0)
	}
}

// Get returns a program, which the caller must close exactly once.
func (pool *Pool) Get() *Program {
	if p, ok := pool.idle.Get().(*Program); ok {
		return p
	}
	p := &Program{pool: pool, result: buffer{width: pool.query.Stage.Width()}}
	p.root = p.compile(pool.query.Stage, p.into(&p.result))
	return p
}
