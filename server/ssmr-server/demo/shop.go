package demo

import (
	"context"
	_ "embed"
	"fmt"

	"github.com/jackc/pgx/v5"
)

//go:embed shop.sql
var schema string

// tenants lists the shops, from the largest and busiest to the smallest, and then noisyTenant.
var tenants = []string{
	"acme", "bluebird", "copperleaf", "driftwood", "evergreen", "foxglove", "goldfinch", "harbor",
	"ironwood", "juniper", "kestrel", "lantern", "marigold", "nutmeg", "orchard", "pinecone",
	"quarry", "riverbend", "saffron", "thistle", "umber", "violet", "willow", noisyTenant,
}

const (
	// The first hotTenants tenants start in hotPartition, which gives the user a reason to move one.
	hotTenants   = 3
	hotPartition = 1

	// noisyTenant sends only reports, each of which reads its noisyOrders orders.
	noisyTenant = "yarrow"
	noisyOrders = 5000

	productsPerShop  = 24
	customersPerShop = 40
	// maxOrders is the number of orders that a shop keeps. It bounds the data of a demo that runs for days.
	maxOrders = 1000
)

// loadShops creates the shops' schema and sample data, and the role that sends the requests.
func loadShops(ctx context.Context, conn *pgx.Conn) error {
	if _, err := conn.Exec(ctx, schema); err != nil {
		return err
	}
	plans, orders := make([]string, len(tenants)), make([]int, len(tenants))
	for rank := range tenants {
		plans[rank], orders[rank] = planOf(rank), 20+400/(rank+1)
	}
	orders[len(tenants)-1] = noisyOrders
	var batch pgx.Batch
	batch.Queue(`INSERT INTO shop SELECT * FROM unnest($1::text[], $2::text[], $3::bigint[])`, tenants, plans, orders)
	batch.Queue(`INSERT INTO product
		SELECT tenant, i,
			(ARRAY['Oak', 'Linen', 'Copper', 'Ceramic'])[1 + i % 4] || ' ' ||
				(ARRAY['lamp', 'tray', 'basket', 'planter', 'stool', 'frame'])[1 + i / 4 % 6],
			8.90 + floor(random() * 90)::int
		FROM shop, generate_series(1, $1::int) i`, productsPerShop)
	batch.Queue(`INSERT INTO customer
		SELECT tenant, i, given || ' ' || family, lower(given || '.' || family) || '@example.com'
		FROM shop, (SELECT i,
				(ARRAY['Ana', 'Ben', 'Chen', 'Dara', 'Emil', 'Farah', 'Gita', 'Hugo'])[1 + i % 8] AS given,
				(ARRAY['Costa', 'Ito', 'Novak', 'Okafor', 'Weber'])[1 + i % 5] AS family
			FROM generate_series(1, $1::int) i) person`, customersPerShop)
	batch.Queue(`INSERT INTO orders
		SELECT s.tenant, i, 1 + i * 7 % $1::int, p.id, 1 + i % 3, p.price * (1 + i % 3), 'shipped',
			now() - (s.last_order - i + 1) * interval '17 minutes'
		FROM shop s, generate_series(1, s.last_order) i, product p
		WHERE p.tenant = s.tenant AND p.id = 1 + i * 5 % $2::int`, customersPerShop, productsPerShop)
	if err := conn.SendBatch(ctx, &batch).Close(); err != nil {
		return err
	}
	_, err := conn.Exec(ctx, fmt.Sprintf("MOVE GROUP tenants WHERE tenant = ANY ($1) TO PARTITION %d NO PIN", hotPartition), tenants[:hotTenants])
	return err
}

// planOf returns the subscription plan of the tenant with the given index.
func planOf(rank int) string {
	switch {
	case rank < hotTenants:
		return "enterprise"
	case rank < len(tenants)/2:
		return "business"
	}
	return "starter"
}
