// Package format holds the versions of everything that ssmr stores or sends between nodes, and the
// decoder for the formats that are JSON. docs/formats.md lists the formats and says how to change one.
package format

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// Unmarshal is like json.Unmarshal, but fails if data has a field that v lacks. Ignoring the
// field would lose stored data silently, or let replicas diverge.
//
// A type with its own UnmarshalJSON method must call Unmarshal there too, because encoding/json
// does not pass its options on.
func Unmarshal(data []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if err := d.Decode(v); errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	} else if err != nil {
		return err
	}
	if rest := bytes.TrimLeft(data[d.InputOffset():], " \t\r\n"); len(rest) > 0 {
		return fmt.Errorf("json: %d bytes follow the value", len(rest))
	}
	return nil
}

// PeekVersion returns the version number that is stored under the nested keys in path in a JSON object, or 0 if
// there is none. It ignores all other fields. Call it before Unmarshal, so that a document in another format version
// is reported as a version mismatch instead of as having unknown fields.
func PeekVersion(data []byte, path ...string) int {
	for _, key := range path {
		var fields map[string]json.RawMessage
		if json.Unmarshal(data, &fields) != nil {
			return 0
		}
		data = fields[key]
	}
	var version int
	if json.Unmarshal(data, &version) != nil {
		return 0
	}
	return version
}
