package persistent

import (
	"maps"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
)

// TestVersions changes a map at random, and checks that every version keeps its contents and that Diff finds exactly the
// changes between two versions.
func TestVersions(t *testing.T) {
	random := testrand.New(t)
	type version struct {
		m    Map[int, int]
		want map[int]int
	}
	const keys = 2000
	now := version{want: make(map[int]int)}
	var versions []version
	for step := range 30000 {
		if step%1000 < 2 {
			versions = append(versions, version{now.m, maps.Clone(now.want)})
		}
		if key := random.IntN(keys); random.IntN(20000) < step { // the map grows and then shrinks
			now.m.Delete(key)
			delete(now.want, key)
		} else {
			now.want[key] = (step+1)*keys + key
			now.m.Set(key, now.want[key])
		}
	}
	for i, v := range versions {
		if v.m.Len() != len(v.want) || !maps.Equal(maps.Collect(v.m.All()), v.want) {
			t.Fatalf("version %d has changed", i)
		}
		for _, other := range []version{versions[max(i-1, 0)], versions[random.IntN(len(versions))]} {
			got := make(map[int][2]int)
			for old, now := range Diff(other.m, v.m) {
				got[max(old, now)%keys] = [2]int{old, now}
			}
			for key := range keys {
				want := [2]int{other.want[key], v.want[key]}
				if value, found := v.m.Lookup(key); value != want[1] || found != (value != 0) {
					t.Fatalf("version %d: key %d has value %d, want %d", i, key, value, want[1])
				}
				if change, listed := got[key]; listed != (want[0] != want[1]) || listed && change != want {
					t.Fatalf("version %d: key %d has change %v, want %v", i, key, change, want)
				}
			}
		}
	}
}

// TestSharing checks that a change copies only the path to its key.
func TestSharing(t *testing.T) {
	var before Map[int, int]
	for key := range 20000 {
		before.Set(key, key)
	}
	after := before
	after.Set(7, -1)
	var copied func(a, b *node[int, int]) int
	copied = func(a, b *node[int, int]) (n int) {
		if a == b {
			return 0
		}
		for i := 0; a.children != nil && i < fanout; i++ {
			n += copied(a.children[i], b.children[i])
		}
		return n + 1
	}
	if n := copied(before.root, after.root); n > 6 {
		t.Errorf("one change has copied %d nodes", n)
	}
}
