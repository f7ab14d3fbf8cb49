package history

import (
	"maps"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
)

func TestDetectsForgottenWrites(t *testing.T) {
	history := []Position{{"dir", 5, "five", 10}, {"dir", 6, "six", 3}, {"dir", 7, "seven", 0}}
	for name, c := range map[string]struct {
		seen Position
		want bool
	}{
		"nothing was seen":                {Position{}, false},
		"the current start":               {Position{"dir", 7, "seven", 0}, false},
		"the end of an earlier start":     {Position{"dir", 6, "six", 3}, false},
		"the middle of an earlier start":  {Position{"dir", 5, "five", 4}, false},
		"a start before the history":      {Position{"dir", 4, "four", 99}, false},
		"a member that this one replaces": {Position{"other", 9, "nine", 1}, false},
		"progress that the copy lacks":    {Position{"dir", 6, "six", 4}, true},
		"a start with the same number":    {Position{"dir", 7, "other", 0}, true},
		"a later start":                   {Position{"dir", 9, "nine", 0}, true},
	} {
		if got := hasForgotten(history, c.seen); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestPositionsOfManyPeersShareWrites(t *testing.T) {
	store, err := storage.Open("log", storage.Options{FS: storage.NewMemFS(), ForLog: true})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	c := &Checker{cfg: Config{Store: store}, self: "self", peerSeen: make(map[object.NodeID]Position)}
	c.recordStart(Position{DataDirID: "dir", Token: "own"})
	const peers = 10
	expectStored := func(p Position, want int) {
		t.Helper()
		var stored map[object.NodeID]Position
		readRecord(store, PositionsRecord, &stored)
		if maps.DeleteFunc(stored, func(_ object.NodeID, have Position) bool { return have != p }); len(stored) != want {
			t.Errorf("%+v is stored for %d peers, want %d", p, len(stored), want)
		}
	}
	for progress, prompt := range []int{peers, maxPromptWrites} { // a new start is always synced at once
		p := Position{Token: "start", Progress: uint64(progress)}
		for i := range peers {
			c.receive(object.NodeID(rune('a'+i)), Message{Own: &p})
		}
		expectStored(p, prompt)
		c.advance()
		expectStored(p, peers)
	}
}
