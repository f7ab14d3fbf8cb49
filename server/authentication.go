package server

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/auth"
)

// authBackend provides pgwire with the data for client authentication: the configured access rules and the
// catalog's roles.
type authBackend struct{ n *Node }

// Rule returns the access rule that matches a client. During startup the roles are unknown, so it fails if the
// answer depends on a role's memberships.
func (g authBackend) Rule(c *auth.Client) (rule *auth.Rule, err error) {
	if !g.n.sessions.serving() {
		c.Member = func(string) bool {
			err = errStartingUp()
			return false
		}
	} else if snap := g.n.cache.Catalog(); snap.Role(c.User) != nil {
		c.Member = func(of string) bool {
			group := snap.Role(of)
			return group != nil && snap.IsMember(snap.Role(c.User).ID, group.ID)
		}
	}
	rule = g.n.cfg.Access.Match(c)
	return rule, err
}

// Secret returns a user's password verifier, or "" if the role does not exist or has expired. It first refreshes
// the catalog from the oracle. If the oracle is unreachable, it uses the cached catalog. It fails during startup,
// when the catalog may be empty and a correct password would appear to be wrong.
func (g authBackend) Secret(ctx context.Context, user string) (string, error) {
	if !g.n.sessions.serving() {
		return "", errStartingUp()
	}
	cache := g.n.cache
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

// ClusterSecret returns a value that is unique to this cluster.
func (g authBackend) ClusterSecret() []byte { return g.n.dir.identity().clusterID() }
