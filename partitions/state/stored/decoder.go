package stored

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

func appendText[S ~string](dst []byte, s S) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(s))), s...)
}

// Decoder reads the fields of a stored value. After the first error it returns zero values.
type Decoder struct {
	Rest []byte // bytes not consumed yet
	Bad  bool   // a decoding error occurred
}

// Uint consumes and returns a uvarint.
func (c *Decoder) Uint() uint64 {
	v, n := binary.Uvarint(c.Rest)
	if n <= 0 {
		c.Bad, c.Rest = true, nil
		return 0
	}
	c.Rest = c.Rest[n:]
	return v
}

func (c *Decoder) mode() command.LockMode {
	if len(c.Rest) == 0 || c.Rest[0] != byte(command.LockShared) && c.Rest[0] != byte(command.LockExclusive) && c.Rest[0] != byte(command.LockBulkLoad) {
		c.Bad, c.Rest = true, nil
		return 0
	}
	m := command.LockMode(c.Rest[0])
	c.Rest = c.Rest[1:]
	return m
}

func (c *Decoder) id() object.ID {
	n := c.Uint()
	if n > uint64(len(c.Rest)) {
		c.Bad, c.Rest = true, nil
		return ""
	}
	id := object.ID(c.Rest[:n])
	c.Rest = c.Rest[n:]
	return id
}
