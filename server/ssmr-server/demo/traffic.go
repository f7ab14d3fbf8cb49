package demo

import (
	"context"
	"errors"
	"log"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/lib/backoff"
)

const (
	shopperCount   = 4
	shopperRole    = "storefront" // created by shop.sql
	requestTimeout = 15 * time.Second
	// saleDuration is how long one of the smaller tenants is busy, before the next one takes its turn.
	saleDuration = time.Minute
	reportPause  = 500 * time.Millisecond
)

// sendTraffic sends up to rate requests per second until ctx ends. It drops requests if the cluster cannot keep up.
// Errors that a stopped node does not explain are printed, once for each SQLSTATE.
func sendTraffic(ctx context.Context, nodes []*node, rate int, events *log.Logger) {
	ticker := time.NewTicker(time.Second / time.Duration(rate))
	defer ticker.Stop()
	var reported sync.Map
	var running sync.WaitGroup
	running.Go(func() { sendReports(ctx, nodes) })
	for range shopperCount {
		running.Go(func() {
			s := newShopper(nodes)
			defer s.close(ctx)
			for {
				select {
				case now := <-ticker.C:
					err, ok := errors.AsType[*pgconn.PgError](s.sendRequest(ctx, pickTenant(now)))
					if !ok || isTransient(err) {
						continue
					}
					if _, repeated := reported.LoadOrStore(err.Code, true); !repeated {
						events.Printf("%s  a request failed: %v", clock(), err)
					}
				case <-ctx.Done():
					return
				}
			}
		})
	}
	running.Wait()
}

// sendReports makes noisyTenant read all of its orders twice per second, until ctx ends. It has its own client, so that a
// rate limit delays no other request.
func sendReports(ctx context.Context, nodes []*node) {
	s := newShopper(nodes)
	defer s.close(ctx)
	for backoff.Sleep(ctx, reportPause) {
		if conn, err := s.anyConnection(ctx); err == nil { // the other requests report failures
			_, _ = conn.Exec(ctx, "SELECT status, sum(total) FROM orders WHERE tenant = $1 GROUP BY status", noisyTenant)
		}
	}
}

// isTransient reports whether err is a connection failure, a rollback or an operator intervention.
func isTransient(err *pgconn.PgError) bool {
	return slices.Contains([]string{"08", "40", "57"}, err.Code[:2])
}

// pickTenant chooses the tenant of a request. The hot tenants get most requests. One other tenant has a sale at any
// time, so that the load changes while the user watches.
func pickTenant(now time.Time) string {
	others := tenants[hotTenants : len(tenants)-1] // without noisyTenant
	switch percent := rand.IntN(100); {
	case percent < 32:
		return tenants[0]
	case percent < 52:
		return tenants[1]
	case percent < 67:
		return tenants[2]
	case percent < 75:
		return others[now.Unix()/int64(saleDuration/time.Second)%int64(len(others))]
	}
	return others[rand.IntN(len(others))]
}

// shopper sends one request at a time. Like a client behind a load balancer, it uses any node that is up.
type shopper struct {
	sessions []*session // one per node
}

func newShopper(nodes []*node) *shopper {
	s := new(shopper)
	for _, n := range nodes {
		s.sessions = append(s.sessions, &session{node: n, user: shopperRole})
	}
	return s
}

// sendRequest runs a random request of the given shop or, half of the time, of the help desk.
func (s *shopper) sendRequest(ctx context.Context, tenant string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	conn, err := s.anyConnection(ctx)
	if err != nil {
		return err
	}
	if rand.IntN(2) == 0 {
		return sendHelpdeskRequest(ctx, conn)
	}
	product, customer := 1+rand.IntN(productsPerShop), 1+rand.IntN(customersPerShop)
	switch percent := rand.IntN(100); {
	case percent < 45:
		_, err = conn.Exec(ctx, "SELECT name, price FROM product WHERE tenant = $1 AND id = $2", tenant, product)
	case percent < 60:
		_, err = conn.Exec(ctx, "SELECT id, name, price FROM product WHERE tenant = $1 ORDER BY price LIMIT 10", tenant)
	case percent < 74:
		_, err = conn.Exec(ctx, "SELECT o.id, p.name, o.total, o.status FROM orders o JOIN product p ON p.tenant = o.tenant AND p.id = o.product "+
			"WHERE o.tenant = $1 AND o.customer = $2 ORDER BY o.id DESC LIMIT 5", tenant, customer)
	case percent < 94:
		err = placeOrder(ctx, conn, tenant, customer, product)
	case percent < 99:
		_, err = conn.Exec(ctx, "UPDATE orders SET status = 'shipped' WHERE tenant = $1 AND status = 'paid'", tenant)
	default: // the only request that visits all partitions
		_, err = conn.Exec(ctx, "SELECT tenant, sum(total) AS revenue FROM orders GROUP BY tenant ORDER BY revenue DESC LIMIT 5")
	}
	return err
}

// placeOrder adds an order under the shop's next order number, and deletes the oldest order if the shop has too many.
func placeOrder(ctx context.Context, conn *pgx.Conn, tenant string, customer, product int) error {
	return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		var id int64
		err := tx.QueryRow(ctx, "UPDATE shop SET last_order = last_order + 1 WHERE tenant = $1 RETURNING last_order", tenant).Scan(&id)
		if err != nil {
			return err
		}
		_, err = tx.Exec(ctx, "INSERT INTO orders (tenant, id, customer, product, quantity, total) "+
			"SELECT tenant, $2, $3, id, $4::int, price * $4::int FROM product WHERE tenant = $1 AND id = $5", tenant, id, customer, 1+rand.IntN(3), product)
		if err == nil && id > maxOrders {
			_, err = tx.Exec(ctx, "DELETE FROM orders WHERE tenant = $1 AND id = $2", tenant, id-maxOrders)
		}
		return err
	})
}

// anyConnection returns a connection to a random node among those that accept one.
func (s *shopper) anyConnection(ctx context.Context) (conn *pgx.Conn, err error) {
	for _, i := range rand.Perm(len(s.sessions)) {
		if conn, err = s.sessions[i].connection(ctx); err == nil {
			break
		}
	}
	return conn, err
}

func (s *shopper) close(ctx context.Context) {
	for _, session := range s.sessions {
		session.close(ctx)
	}
}
