package partitions

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// Size is a number of objects and the total bytes of their keys and values.
type Size struct {
	Objects int64 `json:"objects"`
	Bytes   int64 `json:"bytes"`
}

// Status is one replica's current view of its partition.
type Status struct {
	Partition object.PartitionID `json:"partition"`
	Node      object.NodeID      `json:"node"` // node that reported this status
	Leader    object.NodeID      `json:"leader"`
	Leading   bool               `json:"leading"`
	Replicas  []object.NodeID    `json:"replicas"`
	Applied   uint64             `json:"applied"` // index of the last applied log entry
	Size      Size               `json:"size"`
	// Tables holds the size of each table that has objects in this partition.
	Tables map[object.TableID]Size `json:"tables"`
	// CommandsPerSecond is the rate of commands and reads that this node served for the partition over the last few
	// seconds.
	CommandsPerSecond float64 `json:"commandsPerSecond"`
	// Commands is their number since the replica started. It is not sent to other nodes.
	Commands uint64 `json:"-"`
	// UnbuiltIndexes lists the local indexes that this partition has not finished building.
	UnbuiltIndexes []command.BuildIndex `json:"unbuilt,omitempty"`
	Markers        int64                `json:"markers"`  // IDs that have a record but no object
	Outgoing       int64                `json:"outgoing"` // outgoing moves whose source is not cleaned up yet
	Parked         int                  `json:"parked"`
	Cursors        int                  `json:"cursors"` // open cursors on the whole node
	Pins           int                  `json:"pins"`    // pinned states on the whole node
	Rejected       uint64               `json:"refused"` // commands and reads rejected since the node started
	Failed         string               `json:"failed,omitempty"`
}
