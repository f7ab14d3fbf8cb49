package planner

import (
	"container/list"
	"context"
	"encoding/binary"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/planner/dialect/lexer"
	"github.com/ssmr/ssmr/planner/optimize"
	"github.com/ssmr/ssmr/planner/plan"
)

// planSettings holds the settings that a plan depends on. They affect literal parsing, name resolution and the
// choice of join methods.
type planSettings struct {
	format   string // result of datum.Format.Encode
	database string
	path     string // copy of searchPath.key
	disabled optimize.DisabledJoins
}

// planKey is the key of the plan cache.
type planKey struct {
	text     string
	params   string // the declared parameter types, encoded by paramsKey
	settings planSettings
	cursor   bool // true for DECLARE, whose rows carry their source keys
	// security is plan.Plan.SecurityKey if the plan uses row-level security. The entry with an empty security field
	// may hold a plan for any role. That plan identifies the statement's tables, from which the session computes
	// its own security key.
	security string
}

func paramsKey(types []datum.Type) string {
	if len(types) == 0 {
		return ""
	}
	b := make([]byte, 0, 8*len(types))
	for _, t := range types {
		b = binary.LittleEndian.AppendUint32(b, t.OID)
		b = binary.LittleEndian.AppendUint32(b, uint32(t.Mod))
	}
	return string(b)
}

// planCache holds two LRU caches that all sessions of a node share: one for plans, and one for the parameters of
// statement fingerprints (see parameterize.go).
type planCache struct {
	maxText int // maximum length of a cacheable statement, in bytes

	mu           sync.Mutex // guards the fields below
	plans        *lruCache[planKey, *plan.Plan]
	fingerprints *lruCache[string, []literalParam]
}

func newPlanCache(plans, bytes int) *planCache {
	return &planCache{
		maxText:      bytes / 1024,
		plans:        newLRUCache[planKey, *plan.Plan](plans, bytes),
		fingerprints: newLRUCache[string, []literalParam](plans, bytes),
	}
}

// get returns the cached plan if it is valid for the catalog snapshot, and nil otherwise. It evicts an invalid
// plan.
func (c *planCache) get(key planKey, snap *catalog.Snapshot) *plan.Plan {
	if len(key.text) > c.maxText { // never cached, and slow to hash
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	p, _ := c.plans.get(key)
	if p != nil && !planIsValid(p, snap) {
		c.plans.remove(key)
		return nil
	}
	return p
}

// put caches a plan. It reports false if the plan is not cacheable or is too large.
func (c *planCache) put(key planKey, p *plan.Plan) bool {
	if !p.Cacheable || len(key.text)+len(p.Params)*paramSize > c.maxText || p.ConstantBytes > 16*int64(c.maxText) || p.ExpansionBytes > 128*int64(c.maxText) {
		return false
	}
	// Estimate the size of the plan as a fraction of the memory that planning needs.
	size := int(lexer.EstimateMemory(context.Background(), key.text)/4+planMemory(p)) + len(p.Params)*paramSize
	c.mu.Lock()
	defer c.mu.Unlock()
	c.plans.put(key, p, size)
	if len(p.RowSecurityTables) > 0 {
		key.security = p.SecurityKey
		c.plans.put(key, p, size)
	}
	return true
}

// markFirstSeen records a key and reports whether the cache had not seen it before.
func (c *planCache) markFirstSeen(key planKey) bool {
	if len(key.text) > c.maxText {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	_, seen := c.plans.get(key)
	if !seen {
		c.plans.put(key, nil, len(key.text))
	}
	return !seen
}

// parameters returns the parameters of a statement fingerprint, or nil if the fingerprint is not cached.
func (c *planCache) parameters(shape string) []literalParam {
	c.mu.Lock()
	defer c.mu.Unlock()
	ps, _ := c.fingerprints.get(shape)
	return ps
}

// putParameters caches the parameters of a statement fingerprint.
func (c *planCache) putParameters(f *fingerprintedStatement) {
	size := len(f.fingerprint.Text) + len(f.parameters)*paramSize
	if size > c.maxText {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fingerprints.put(f.fingerprint.Text, f.parameters, size)
}

// lruCache is a least-recently-used cache that is limited by number of entries and by total size.
type lruCache[K comparable, V any] struct {
	maxEntries, maxSize int

	byKey map[K]*list.Element
	order *list.List // list of *lruEntry, most recently used first
	size  int
}

type lruEntry[K comparable, V any] struct {
	key   K
	value V
	size  int
}

func newLRUCache[K comparable, V any](most, mostSize int) *lruCache[K, V] {
	return &lruCache[K, V]{maxEntries: most, maxSize: mostSize, byKey: make(map[K]*list.Element), order: list.New()}
}

func (r *lruCache[K, V]) get(key K) (value V, ok bool) {
	e := r.byKey[key]
	if e == nil {
		return value, false
	}
	r.order.MoveToFront(e)
	return e.Value.(*lruEntry[K, V]).value, true
}

func (r *lruCache[K, V]) put(key K, value V, size int) {
	r.remove(key)
	r.byKey[key] = r.order.PushFront(&lruEntry[K, V]{key, value, size})
	r.size += size
	for len(r.byKey) > r.maxEntries || r.size > r.maxSize {
		r.remove(r.order.Back().Value.(*lruEntry[K, V]).key)
	}
}

func (r *lruCache[K, V]) remove(key K) {
	if e := r.byKey[key]; e != nil {
		r.size -= e.Value.(*lruEntry[K, V]).size
		r.order.Remove(e)
		delete(r.byKey, key)
	}
}

// planIsValid reports whether a plan can be used with a catalog snapshot: its names must still resolve to the same
// objects, and their versions must be unchanged.
func planIsValid(p *plan.Plan, snap *catalog.Snapshot) bool {
	for _, ref := range p.Schemas {
		if now := snap.SchemaByID(ref.ID); now == nil || now.Version != ref.Version {
			return false
		}
	}
	for _, name := range p.ShadowingNames {
		if snap.TablesByName[name] != nil || snap.DefinitionOIDs[name] != 0 {
			return false
		}
	}
	for _, ref := range p.Definitions {
		if now := snap.Definitions[ref.OID]; now == nil || now.Version != ref.Version {
			return false
		}
	}
	for _, t := range p.Tables {
		if now := snap.Tables[t.ID]; now == nil || now.Version != t.Version {
			return false
		}
	}
	return true
}
