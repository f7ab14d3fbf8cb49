package command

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
	keptNames    = 1024
	keptName     = 64 // in bytes
	keptWrites   = 64
	keptElements = 256  // per slice
	keptLoaded   = 8192 // effects of a bulk load command
)

// Command is like DecodeCommand, but its result is only valid until the next call. IDs and other strings in the
// result remain valid.
func (d *Decoder) Command(b []byte) (*Command, error) {
	d.trim()
	return decodeCommand(reader{b: b, d: d}, &d.command)
}

// trim releases oversized buffers that the previous command left.
func (d *Decoder) trim() {
	for _, w := range d.writes[:d.used] {
		w.Targets, w.Context.Params = kept(w.Targets), kept(w.Context.Params)
	}
	if len(d.writes) > keptWrites {
		clear(d.writes[keptWrites:])
		d.writes = d.writes[:keptWrites]
	}
	p := &d.prepare
	p.Participants, p.Part.Tables, p.Part.Writes = kept(p.Participants), kept(p.Part.Tables), kept(p.Part.Writes)
	if len(p.Loaded) > 0 && cap(p.Part.Effects) <= keptLoaded { // the next command is probably a similar bulk load batch
		clear(p.Part.Effects)
		p.Loaded = nil
	} else {
		p.Part.Effects = kept(p.Part.Effects)
	}
	d.used = 0
}

func kept[T any](s []T) []T {
	if cap(s) > keptElements {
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
func (d *Decoder) name(b []byte) string {
	if d == nil {
		return string(b)
	}
	if s, known := d.names[string(b)]; known {
		return s
	}
	if d.names == nil || len(d.names) >= keptNames {
		d.names = make(map[string]string)
	}
	s := string(b)
	if len(s) <= keptName {
		d.names[s] = s
	}
	return s
}
