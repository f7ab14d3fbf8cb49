package changelog

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
)

// SequenceRequest asks for the positions that sequences had from After to Until. The change log must still reach back to After.
type SequenceRequest struct {
	States []object.OID  `json:"states"` // values of catalog.Sequence.State
	After  hlc.Timestamp `json:"after"`
	Until  hlc.Timestamp `json:"until"`
}

// SequenceVersion is the last position of a sequence before it was dropped, restarted or set, or else its current position. It
// covers every value that was returned since the previous version.
type SequenceVersion struct {
	State    object.OID               `json:"state"`
	Position catalog.SequencePosition `json:"position"`
	// Replaced is the time at which the position was discarded, or 0 for the current position.
	Replaced hlc.Timestamp `json:"replaced,omitempty"`
}

// PositionsAt returns a position for each sequence state that covers its values up to a timestamp. The versions of each state must
// be in the order of time. A state that has no version has not been used.
func PositionsAt(versions []SequenceVersion, at hlc.Timestamp) map[object.OID]catalog.SequencePosition {
	positions, final := make(map[object.OID]catalog.SequencePosition), make(map[object.OID]bool)
	for _, v := range versions {
		if !final[v.State] {
			positions[v.State], final[v.State] = v.Position, v.Replaced > at
		}
	}
	return positions
}
