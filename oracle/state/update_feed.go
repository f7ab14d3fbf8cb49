package state

import (
	"sync"

	"github.com/ssmr/ssmr/internal/lib/broadcast"
	"github.com/ssmr/ssmr/internal/object"
)

// feedLength is the number of location updates that a replica buffers for subscribers. A subscriber that falls
// further behind misses updates, which only costs it redirects.
const feedLength = 1 << 14

// LocationUpdate announces that an object has a new location or that its directory entry was released.
type LocationUpdate struct {
	ID object.ID
	// Location is the object's new location. If Released is set, Location.Version is the version at which the entry
	// was removed.
	Location object.Location
	Released bool
	// PinnedAtHome means that an object of a static table has a directory entry at its home partition, because
	// it is pinned or because a policy moved it there.
	PinnedAtHome bool
}

// UpdateFeed is a ring buffer of recent location updates for subscribers.
type UpdateFeed struct {
	mu      sync.Mutex
	ring    []LocationUpdate // guarded by mu; update n is at n % feedLength
	end     uint64           // guarded by mu; the number of the next update
	changed broadcast.Signal
}

func newUpdateFeed() *UpdateFeed { return &UpdateFeed{} }

func (f *UpdateFeed) publish(updates []LocationUpdate) {
	f.mu.Lock()
	for _, u := range updates {
		if len(f.ring) < feedLength {
			f.ring = append(f.ring, u)
		} else {
			f.ring[f.end%feedLength] = u
		}
		f.end++
	}
	f.mu.Unlock()
	f.changed.Wake()
}

// wake prompts subscribers to check for a new catalog.
func (f *UpdateFeed) wake() { f.changed.Wake() }

// Changed returns a channel that is closed when the next updates or the next catalog are published.
func (f *UpdateFeed) Changed() <-chan struct{} { return f.changed.Wait() }

// Position returns the number of the next update.
func (f *UpdateFeed) Position() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.end
}

// Since appends up to limit updates, starting at position, and returns the position after them. missed is true if
// some updates are no longer buffered.
func (f *UpdateFeed) Since(position uint64, limit int, into []LocationUpdate) (updates []LocationUpdate, next uint64, missed bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	first := f.end - uint64(len(f.ring))
	if position < first || position > f.end {
		position, missed = first, true
	}
	for ; position < f.end && len(into) < limit; position++ {
		into = append(into, f.ring[position%feedLength])
	}
	return into, position, missed
}
