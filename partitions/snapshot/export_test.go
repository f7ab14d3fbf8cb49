package snapshot

import (
	"github.com/ssmr/ssmr/internal/command"
)

const (
	MaxUnpinBatch = maxUnpinBatch
	UnpinDelay    = unpinDelay
)

func (c *Source) UnpinLater(pin command.SnapshotPin) { c.unpinLater(pin) }
