package command

import "github.com/ssmr/ssmr/internal/lib/wire"

// Decoder decodes a series of commands and reuses memory between them. The zero value is ready to use.
type Decoder struct {
	command Command
	prepare Prepare
	writes  []*Write // writes[:used] belong to the current command; the rest are spare
	used    int
	names   map[string]string
}

// Limits on the memory that a Decoder retains between commands.
const (
	maxInternedStrings     = 1024
	maxInternedLength      = 64 // in bytes
	maxRetainedWrites      = 64
	maxRetainedElements    = 256  // per slice
	maxRetainedLoadEffects = 8192 // effects of a bulk load command
)

// Command is like DecodeCommand, but its result is only valid until the next call. IDs and other strings in the
// result remain valid.
func (d *Decoder) Command(b []byte) (*Command, error) {
	d.trim()
	return decodeCommand(reader{wire.NewReader(b, ErrMalformed), d}, &d.command)
}

// trim releases oversized buffers that the previous command left.
func (d *Decoder) trim() {
	for _, w := range d.writes[:d.used] {
		w.Targets, w.Context.Params = retainIfSmall(w.Targets), retainIfSmall(w.Context.Params)
	}
	if len(d.writes) > maxRetainedWrites {
		clear(d.writes[maxRetainedWrites:])
		d.writes = d.writes[:maxRetainedWrites]
	}
	p := &d.prepare
	p.Participants, p.Part.Tables, p.Part.Writes = retainIfSmall(p.Participants), retainIfSmall(p.Part.Tables), retainIfSmall(p.Part.Writes)
	if len(p.Bulk.Spans) > 0 && cap(p.Part.Effects) <= maxRetainedLoadEffects { // the next command is probably a similar bulk load batch
		clear(p.Part.Effects)
		p.Bulk.Spans = nil
	} else {
		p.Part.Effects = retainIfSmall(p.Part.Effects)
	}
	d.used = 0
}

func retainIfSmall[T any](s []T) []T {
	if cap(s) > maxRetainedElements {
		return nil
	}
	return s
}

// newWrite returns a recycled Write that the caller must overwrite. If d is nil, it allocates one.
func (d *Decoder) newWrite() *Write {
	if d == nil {
		return new(Write)
	}
	if d.used == len(d.writes) {
		d.writes = append(d.writes, new(Write))
	}
	d.used++
	return d.writes[d.used-1]
}

// newPrepare returns a recycled Prepare that the caller must overwrite. If d is nil, it allocates one.
func (d *Decoder) newPrepare() *Prepare {
	if d == nil {
		return new(Prepare)
	}
	return &d.prepare
}

// intern returns b as a string, reusing an earlier equal string if possible. If d is nil, it always allocates.
func (d *Decoder) intern(b []byte) string {
	if d == nil {
		return string(b)
	}
	if s, known := d.names[string(b)]; known {
		return s
	}
	if d.names == nil || len(d.names) >= maxInternedStrings {
		d.names = make(map[string]string)
	}
	s := string(b)
	if len(s) <= maxInternedLength {
		d.names[s] = s
	}
	return s
}
