package health

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"net/http"
	"net/url"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

const (
	maxLeaderQueryBytes = 1024
	// minGroupCheckTime is the least duration of a check by placement group. The HTTP port limits its connections, so
	// this limits the reads of the oracle. It also hides whether a check needed one.
	minGroupCheckTime = 50 * time.Millisecond
	leaderUsage       = "usage: /leader?database=NAME[&schema=NAME][&group=NAME&key=VALUE[&key=VALUE...]]"
)

var errNotLeader = errors.New("the node is not the leader")

// Directory locates placement groups. See oracle.Cache.
type Directory interface {
	Catalog() *catalog.Snapshot
	Lookup(object.ID) (catalog.LocationInfo, bool)
	Confirm(context.Context, []object.ID) ([]catalog.LocationInfo, error)
}

// LeaderCheck decides whether a load balancer should send this node the clients of a database or placement group.
//
// The check needs no login, so it must not reveal which names and keys exist. It answers for an unknown one as if some
// partition had it.
type LeaderCheck struct {
	Node      object.NodeID
	Directory Directory
	// LeaderOf returns the leader that this node's replica of a partition knows, or "".
	LeaderOf func(object.PartitionID) object.NodeID
	// FirstDatabase is the name of the initial database.
	FirstDatabase string
	// Secret must be the same on all nodes.
	Secret []byte
}

// ServeLeader answers /leader. Unlike readiness, the answer does not depend on other Raft groups.
func (h *Probes) ServeLeader(w http.ResponseWriter, r *http.Request) {
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil || len(r.URL.RawQuery) > maxLeaderQueryBytes || !validLeaderQuery(query) {
		http.Error(w, leaderUsage, http.StatusBadRequest)
		return
	}
	problem := h.ownProblem()
	switch c := h.Leaders.Load(); {
	case problem != nil:
	case c == nil:
		problem = errStarting
	case !c.wantsClients(c.partition(r.Context(), query)):
		problem = errNotLeader
	}
	answerProbe(w, problem)
}

func validLeaderQuery(query url.Values) bool {
	for name := range query {
		if name != "database" && name != "schema" && name != "group" && name != "key" {
			return false
		}
	}
	return query.Get("database") != "" && query.Has("group") == query.Has("key")
}

// wantsClients reports whether this node leads a partition, or is meant to. Leadership stays on a node that sends most
// commands. If only the leader got clients, leadership would therefore never return to the preferred leader.
func (c *LeaderCheck) wantsClients(id object.PartitionID) bool {
	snap, leader := c.Directory.Catalog(), c.LeaderOf(id)
	self, p := snap.Cluster.Node(c.Node), snap.Partition(id)
	if leader == "" || p == nil || self != nil && self.State != catalog.NodeActive {
		return false
	}
	g := snap.Cluster.RaftGroup(p.RaftGroup)
	return leader == c.Node || g != nil && g.PreferredLeader == c.Node
}

// partition returns the partition that a query asks about.
func (c *LeaderCheck) partition(ctx context.Context, query url.Values) object.PartitionID {
	snap, name := c.Directory.Catalog(), query.Get("database")
	database, known := object.OID(0), name == c.FirstDatabase
	if d := snap.DatabaseNamed(name); d != nil {
		database, known = d.OID, true
	}
	if !query.Has("group") {
		if known {
			return snap.SlotPartition(snap.DatabaseSlot(database))
		}
		return c.decoy(name)
	}
	earliest := time.Now().Add(minGroupCheckTime)
	defer func() { backoff.Sleep(context.WithoutCancel(ctx), time.Until(earliest)) }()
	if known && query.Get("group") == catalog.SchemaColumn {
		if schema := snap.ForDatabase(database).Schema(query.Get("key")); schema != nil && schema.IsGroup() {
			if tables := snap.StoredTablesIn(schema.ID); len(tables) > 0 {
				return c.locate(ctx, tables[0], object.NewID(tables[0].ID, nil))
			}
		}
	}
	query.Set("schema", cmp.Or(query.Get("schema"), "public"))
	if schema := snap.ForDatabase(database).Schema(query.Get("schema")); known && schema != nil {
		if tables := snap.TablesByGroupName(schema.ID, query.Get("group"), 0); len(tables) > 0 {
			if id, err := routing.ParsePlacementKey(tables[0], query["key"], nil); err == nil {
				return c.locate(ctx, tables[0], id)
			}
		}
	}
	return c.decoy(query.Encode())
}

// locate asks the oracle for a placement group, because a node without clients may not learn of a move otherwise. If the
// oracle does not answer, it returns the last known partition.
func (c *LeaderCheck) locate(ctx context.Context, t *catalog.Table, id object.ID) object.PartitionID {
	ctx, cancel := context.WithTimeout(ctx, leaderCheckTimeout)
	defer cancel()
	var at catalog.LocationInfo
	if located, err := c.Directory.Confirm(ctx, []object.ID{id}); err == nil {
		at = located[0]
	} else {
		at, _ = c.Directory.Lookup(id)
	}
	switch {
	case at.Partition != 0:
		return at.Partition
	case t.Placement.Static:
		return c.Directory.Catalog().Home(t, id).Partition
	}
	return c.decoy(string(id))
}

// decoy returns a partition for a name that does not exist. All nodes agree on it, and a client cannot predict it.
func (c *LeaderCheck) decoy(name string) object.PartitionID {
	mac := hmac.New(sha256.New, c.Secret)
	mac.Write([]byte("leader check\x00" + name))
	return c.Directory.Catalog().SlotPartition(catalog.HashSlot(string(mac.Sum(nil))))
}
