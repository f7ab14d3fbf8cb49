package server

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/auth"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// gate answers who may enter: by the configuration's rules, and the catalog's roles.
type gate struct{ n *Node }

// catalog is nil before the node knows it.
func (g gate) catalog() *catalog.Snapshot {
	if cache := g.n.known.Load(); cache != nil {
		return cache.Catalog()
	}
	return nil
}

// Rule finds the rule for a client.
func (g gate) Rule(c *auth.Client) *auth.Rule {
	if snap := g.catalog(); snap != nil {
		if role := snap.Role(c.User); role != nil {
			c.Member = func(of string) bool {
				group := snap.Role(of)
				return group != nil && snap.Member(role.ID, group.ID)
			}
		}
	}
	return g.n.cfg.Access.Match(c)
}

// Secret is what the password of a user is checked by. A node that does not know yet whether
// there was a change asks the oracle; where there is nobody to ask, what it knows holds.
func (g gate) Secret(ctx context.Context, user string) (string, error) {
	cache := g.n.known.Load()
	if cache == nil {
		return "", pgerror.New(pgerror.CannotConnectNow, "the database system is starting up")
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if err := cache.Refresh(ctx); err != nil && ctx.Err() == nil {
		g.n.log.Debug("a login goes by the catalog as it was last heard of", "error", err)
	}
	role := cache.Catalog().Role(user)
	if role == nil || !role.ValidUntil.IsZero() && time.Now().After(role.ValidUntil) {
		return "", nil
	}
	return role.Secret, nil
}

// Cluster is made of the names of the data folders that the cluster was formed of, which are
// random.
func (g gate) Cluster() []byte {
	sum := sha256.New()
	for _, node := range slices.Sorted(maps.Keys(g.n.dir.identity.Founders)) {
		fmt.Fprintf(sum, "%s=%s;", node, g.n.dir.identity.Founders[node])
	}
	return sum.Sum(nil)
}
