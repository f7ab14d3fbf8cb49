package state

import (
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// tableSizes holds the size of each table, including the changes of the log entry that is being applied. It is
// owned by the apply goroutine.
type sizes struct {
	of      map[object.TableID]stored.Size
	touched map[object.TableID]uint64 // index of the last finished log entry that changed the table
	changed []object.TableID          // tables changed by the current entry, in order of first change
	isDirty map[object.TableID]bool
}

func newSizes() sizes {
	return sizes{
		of: make(map[object.TableID]stored.Size), touched: make(map[object.TableID]uint64), isDirty: make(map[object.TableID]bool),
	}
}

func (s *sizes) add(t object.TableID, d stored.Size) {
	s.of[t] = s.of[t].Plus(d)
	s.touch(t)
}

func (s *sizes) touch(t object.TableID) {
	if !s.isDirty[t] {
		s.isDirty[t] = true
		s.changed = append(s.changed, t)
	}
}

// lastTouched returns the index of the last log entry that changed a table, or 0 if none did. It returns the
// maximum uint64 if the current entry has changed the table.
func (s *sizes) lastTouched(t object.TableID) uint64 {
	if s.isDirty[t] {
		return 1<<64 - 1
	}
	return s.touched[t]
}

// newest returns the index of the last finished log entry that changed any table.
func (s *sizes) newest() uint64 {
	var newest uint64
	for _, index := range s.touched {
		newest = max(newest, index)
	}
	return newest
}
