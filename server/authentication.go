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

// authBackend provides pgwire with the data for client authentication: the configured access rules and the
// catalog's roles.
type authBackend struct{ n *Node }

// catalog returns the current catalog snapshot, or nil early during startup.
func (g authBackend) catalog() *catalog.Snapshot {
	if cache := g.n.cacheIfReady.Load(); cache != nil {
		return cache.Catalog()
	}
	return nil
}

// Rule returns the access rule that matches a client.
func (g authBackend) Rule(c *auth.Client) *auth.Rule {
	if snap := g.catalog(); snap != nil {
		if role := snap.Role(c.User); role != nil {
			c.Member = func(of string) bool {
				group := snap.Role(of)
				return group != nil && snap.IsMember(role.ID, group.ID)
			}
		}
	}
	return g.n.cfg.Access.Match(c)
}

// Secret returns a user's password verifier, or "" if the role does not exist or has expired. It first refreshes
// the catalog from the oracle. If the oracle is unreachable, it uses the cached catalog.
func (g authBackend) Secret(ctx context.Context, user string) (string, error) {
	cache := g.n.cacheIfReady.Load()
	if cache == nil {
		return "", pgerror.New(pgerror.CannotConnectNow, "the database system is starting up")
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if err := cache.Refresh(ctx); err != nil && ctx.Err() == nil {
		g.n.log.Debug("could not refresh the catalog; authenticating with the cached catalog", "error", err)
	}
	role := cache.Catalog().Role(user)
	if role == nil || !role.ValidUntil.IsZero() && time.Now().After(role.ValidUntil) {
		return "", nil
	}
	return role.Secret, nil
}

// ClusterSecret returns a value that is unique to this cluster. It is a hash of the founding nodes' data directory IDs,
// which are random.
func (g authBackend) ClusterSecret() []byte {
	sum := sha256.New()
	founders := g.n.dir.identity().Founders
	for _, node := range slices.Sorted(maps.Keys(founders)) {
		fmt.Fprintf(sum, "%s=%s;", node, founders[node])
	}
	return sum.Sum(nil)
}
