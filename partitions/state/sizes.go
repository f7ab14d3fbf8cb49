package state

import (
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// tableSizes holds the size of each table, including the changes of the log entry that is being applied. It is
// owned by the apply goroutine.
type tableSizes struct {
	byTable map[object.TableID]stored.Size
	touched map[object.TableID]uint64 // index of the last finished log entry that changed the table
	changed []object.TableID          // tables changed by the current entry, in order of first change
	isDirty map[object.TableID]bool
}

func newTableSizes() tableSizes {
	return tableSizes{
		byTable: make(map[object.TableID]stored.Size), touched: make(map[object.TableID]uint64), isDirty: make(map[object.TableID]bool),
	}
}

func (s *tableSizes) add(t object.TableID, d stored.Size) {
	s.byTable[t] = s.byTable[t].Plus(d)
	s.touch(t)
}

func (s *tableSizes) touch(t object.TableID) {
	if !s.isDirty[t] {
		s.isDirty[t] = true
		s.changed = append(s.changed, t)
	}
}

// lastTouched returns the index of the last log entry that changed a table, or 0 if none did. It returns the
// maximum uint64 if the current entry has changed the table.
func (s *tableSizes) lastTouched(t object.TableID) uint64 {
	if s.isDirty[t] {
		return 1<<64 - 1
	}
	return s.touched[t]
}

// newest returns the index of the last finished log entry that changed any table.
func (s *tableSizes) newest() uint64 {
	var newest uint64
	for _, index := range s.touched {
		newest = max(newest, index)
	}
	return newest
}
