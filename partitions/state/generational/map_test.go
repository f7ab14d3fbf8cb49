package generational

import (
	"strings"
	"testing"
)

func valueAsSize(_ string, v int) int { return v }

func TestEviction(t *testing.T) {
	for name, m := range map[string]Map[string, int]{"bytes": New(2, 9, valueAsSize), "entries": New(9, 2, valueAsSize)} {
		for _, key := range []string{"a", "b", "c", "a"} {
			if m.WouldEvict(key, 1) {
				t.Errorf("%s: %s would evict an entry", name, key)
			}
			m.Put(key, 1)
		}
		if !m.WouldEvict("d", 1) {
			t.Errorf("%s: d would not evict an entry", name)
		}
		m.Put("d", 1)
		m.Delete("c")
		for key, want := range map[string][2]bool{"a": {true, true}, "b": {}, "c": {}, "d": {true, false}} {
			if _, found, old := m.Get(key); [2]bool{found, old} != want {
				t.Errorf("%s: %s has found=%t and old=%t, want %v", name, key, found, old, want)
			}
		}
		m.Clear()
		for key := range m.All() {
			t.Errorf("%s: %s is left after Clear", name, key)
		}
	}
}

func TestGetBytesDoesNotAllocate(t *testing.T) {
	m, key := New(9, 9, valueAsSize), []byte(strings.Repeat("k", 100))
	m.Put(string(key), 1)
	allocations := testing.AllocsPerRun(10, func() {
		if v, found, old := m.GetBytes(key); v != 1 || !found || old {
			t.Errorf("got %d, found=%t, old=%t", v, found, old)
		}
	})
	if allocations > 0 {
		t.Errorf("%v allocations", allocations)
	}
}

func TestResize(t *testing.T) {
	for limit, want := range map[int]int{9: 2, 3: 2, 2: 1, 1: 0} {
		m := New(3, 9, valueAsSize)
		m.Put("old", 3)
		m.Put("young", 2)
		m.Resize(limit)
		kept := 0
		for range m.All() {
			kept++
		}
		if kept != want {
			t.Errorf("a limit of %d keeps %d entries, want %d", limit, kept, want)
		}
	}
}
