// Package tenantpool is an example of a connection pool that sends each tenant's statements to the node that leads the
// tenant's rows. Copy it into your application. See docs/guides/deployment.md.
//
// Any node gives right results for any tenant, so an outdated route costs only a round trip.
package tenantpool

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
)

const (
	// routeLifetime is how long a tenant keeps its node before the pool asks again.
	routeLifetime = 10 * time.Second
	// attemptTimeout limits the wait for one node, after which the pool tries another.
	attemptTimeout = 2 * time.Second
	// maxRoutes limits the number of remembered tenants.
	maxRoutes = 100_000
)

// Pool routes tenants to the pools of their nodes. It is safe for concurrent use.
type Pool struct {
	table string
	nodes map[string]*pgxpool.Pool
	names []string

	mu     sync.Mutex
	routes map[int64]route // guarded by mu
}

type route struct {
	node    string // empty if any node will do
	expires time.Time
}

// New returns a Pool for the tenants of a table whose placement groups have one integer column. nodes has a pool for each
// name in ssmr.nodes, and must not be empty. The caller closes those pools.
func New(table string, nodes map[string]*pgxpool.Pool) *Pool {
	return &Pool{table: table, nodes: nodes, names: slices.Collect(maps.Keys(nodes)), routes: make(map[int64]route)}
}

// Acquire returns a connection to the tenant's leader, or to another node if the leader is unknown or does not respond. The
// caller must release it.
func (p *Pool) Acquire(ctx context.Context, tenant int64) (*pgxpool.Conn, error) {
	node, err := p.nodeOf(ctx, tenant)
	if err != nil {
		return nil, err
	}
	if pool := p.nodes[node]; pool != nil {
		conn, err := acquire(ctx, pool)
		if err == nil || ctx.Err() != nil {
			return conn, err
		}
		p.remember(tenant, "")
	}
	return p.acquireAny(ctx)
}

// nodeOf returns the leader of a tenant, or "" if it is unknown.
func (p *Pool) nodeOf(ctx context.Context, tenant int64) (string, error) {
	p.mu.Lock()
	r := p.routes[tenant]
	p.mu.Unlock()
	if time.Now().Before(r.expires) {
		return r.node, nil
	}
	conn, err := p.acquireAny(ctx)
	if err != nil {
		return "", err
	}
	defer conn.Release()
	attempt, cancel := context.WithTimeout(ctx, attemptTimeout) // ssmr.leader waits for an election
	defer cancel()
	var node string
	err = conn.QueryRow(attempt, "SELECT coalesce(ssmr.leader($1::text::regclass, $2::bigint), '')", p.table, tenant).Scan(&node)
	if timedOut := attempt.Err() != nil && ctx.Err() == nil; err != nil && !timedOut {
		return "", err
	}
	p.remember(tenant, node)
	return node, nil
}

func (p *Pool) remember(tenant int64, node string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.routes) >= maxRoutes {
		clear(p.routes)
	}
	p.routes[tenant] = route{node, time.Now().Add(routeLifetime)}
}

// acquireAny tries all nodes in random order.
func (p *Pool) acquireAny(ctx context.Context) (_ *pgxpool.Conn, failures error) {
	for _, i := range rand.Perm(len(p.names)) {
		conn, err := acquire(ctx, p.nodes[p.names[i]])
		if err == nil {
			return conn, nil
		}
		failures = errors.Join(failures, err)
	}
	return nil, failures
}

func acquire(ctx context.Context, pool *pgxpool.Pool) (*pgxpool.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	return pool.Acquire(ctx)
}
