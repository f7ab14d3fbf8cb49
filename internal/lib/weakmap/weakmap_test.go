package weakmap

import (
	"runtime"
	"testing"
)

func TestOnlyUnusedValuesAreForgotten(t *testing.T) {
	var m Map[string, [64]byte]
	kept := new([64]byte)
	m.Set("replaced", new([64]byte))
	m.Set("replaced", kept)
	m.Set("unused", new([64]byte))
	keys := func() int {
		m.mu.Lock()
		defer m.mu.Unlock()
		return len(m.values)
	}
	for keys() > 1 {
		runtime.GC()
	}
	if m.Get("replaced") != kept || m.Get("unused") != nil {
		t.Errorf("the values are %p and %p, want %p and nil", m.Get("replaced"), m.Get("unused"), kept)
	}
}
